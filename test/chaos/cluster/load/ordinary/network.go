// How clients reach the brokers. The load is one process, and each client opens its connections in the network namespace of its zone.
//
// A lost host is silent, so real clients wait for their own timeouts. That would hide the cluster's part of a pause. These clients are
// told of the loss instead, and retry soon.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/sys/unix"
)

const noZone = -1

type network struct {
	sync.Mutex
	trusted *x509.CertPool
	lost    map[string]bool
	// By host. Closed connections stay in it.
	opened map[string][]net.Conn
}

func newNetwork() *network {
	n := &network{lost: map[string]bool{}, opened: map[string][]net.Conn{}}
	if *authority != "" {
		n.trusted = x509.NewCertPool()
		n.trusted.AppendCertsFromPEM(must(os.ReadFile(*authority)))
	}
	return n
}

// connect makes the nth client of a kind. Such clients take the zones in turn.
func (n *network) connect(nth int, name string, options ...kgo.Opt) *kgo.Client {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return n.dial(ctx, nth, address) }
	common := []kgo.Opt{kgo.SeedBrokers(strings.Split(*bootstrap, ",")...), kgo.ClientID(name), kgo.Dialer(dial),
		kgo.DisableClientMetrics(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		// The first two are the defaults of the Java client.
		kgo.ProducerLinger(5 * time.Millisecond), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.MetadataMinAge(250 * time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond })}
	if user, password, _ := strings.Cut(*login, ":"); n.trusted != nil {
		common = append(common, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	}
	return must(kgo.NewClient(append(common, options...)...))
}

func (n *network) dial(ctx context.Context, nth int, address string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(address)
	if err := n.admit(host, nil); err != nil {
		return nil, err
	}
	connection, err := dialFrom(ctx, nth, address)
	if err == nil {
		err = n.admit(host, connection)
	}
	if err != nil || n.trusted == nil {
		return connection, err
	}
	return tls.Client(connection, &tls.Config{RootCAs: n.trusted, ServerName: host}), nil
}

// admit refuses a lost host. Otherwise it remembers the connection, if there is one yet.
func (n *network) admit(host string, connection net.Conn) error {
	n.Lock()
	defer n.Unlock()
	if n.lost[host] {
		return &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", unix.ECONNREFUSED)}
	}
	if connection != nil {
		n.opened[host] = append(n.opened[host], connection)
	}
	return nil
}

func (n *network) lose(host string) {
	n.Lock()
	defer n.Unlock()
	n.lost[host] = true
	for _, connection := range n.opened[host] {
		connection.Close()
	}
}

func dialFrom(ctx context.Context, nth int, address string) (connection net.Conn, err error) {
	dialer := net.Dialer{Timeout: 5 * time.Second}
	if nth == noZone || len(zones) == 0 {
		return dialer.DialContext(ctx, "tcp", address)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		// A thread that stays locked ends with its goroutine, so nothing else runs in the namespace.
		runtime.LockOSThread()
		if err = unix.Setns(int(zones[nth%len(zones)].Fd()), unix.CLONE_NEWNET); err != nil {
			err = fmt.Errorf("a zone cannot be entered: %w", err)
			return
		}
		connection, err = dialer.DialContext(ctx, "tcp", address)
	}()
	<-done
	return connection, err
}
