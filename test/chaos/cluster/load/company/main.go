// The clients of `test/chaos/company.ts`: many slow applications, each with franz-go clients of its own.
//
// Each line of the input is a command, and is answered by one line of JSON with the figures.
//
//	create    creates the topics
//	start     starts the applications, a producer that writes to all other topics, and the exporter
//	begin     begins a new period of the figures
//	roll-call forgets which applications have succeeded
//	figures   changes nothing
//	verify    stops the producers, and compares what was read and what is stored with what was acknowledged
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	bootstrap        = flag.String("bootstrap", "", "the brokers' listeners with TLS")
	authority        = flag.String("authority", "", "the PEM file of who has signed their certificate")
	applicationCount = flag.Int("applications", 1000, "each has a group and a transactional producer")
	topicsEach       = flag.Int("topics-each", 10, "the topics of each application")
	pace             = flag.Duration("pace", 40*time.Second, "the time between two transactions of an application")
)

// An application's transactions write to so many of its topics, and its group reads them. The bulk producer writes to the others.
const transactionalTopics = 1

var background = context.Background()

type company struct {
	tls     *tls.Config
	topics  []string
	ledgers map[string]*ledger
	figures *figures
	// It ends when the producers are to stop.
	working     context.Context
	stopWorking context.CancelFunc
	workers     sync.WaitGroup
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	flag.Parse()
	// The collector scans the stacks of all clients, and would take the brokers' CPU.
	debug.SetGCPercent(300)
	c := newCompany()
	commands := map[string]func(){"create": c.create, "start": c.start, "begin": c.figures.begin, "roll-call": c.figures.beginRollCall,
		"figures": func() {}, "verify": c.verify}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		commands[lines.Text()]()
		fmt.Println(string(must(json.Marshal(c.figures.report()))))
	}
}

func newCompany() *company {
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(must(os.ReadFile(*authority)))
	c := &company{ledgers: map[string]*ledger{}, figures: newFigures()}
	c.tls = &tls.Config{RootCAs: trusted, ServerName: "localhost", CurvePreferences: []tls.CurveID{tls.X25519}}
	c.working, c.stopWorking = context.WithCancel(background)
	for index := range *applicationCount * *topicsEach {
		group := fmt.Sprintf("application-%d", index / *topicsEach)
		topic := fmt.Sprintf("%s.events-%d", group, index%*topicsEach)
		c.topics = append(c.topics, topic)
		c.ledgers[topic] = &ledger{group: group, isFollowed: index%*topicsEach < transactionalTopics}
	}
	return c
}

// connect gives a client one broker to begin with, as a load balancer would. It would otherwise keep a further connection to each.
func (c *company) connect(name string, options ...kgo.Opt) *kgo.Client {
	seeds := strings.Split(*bootstrap, ",")
	common := []kgo.Opt{kgo.SeedBrokers(seeds[rand.IntN(len(seeds))]), kgo.DialTLSConfig(c.tls), kgo.ClientID(name), kgo.WithHooks(hooks{c.figures, name}),
		kgo.DisableClientMetrics(), kgo.ConnIdleTimeout(9 * time.Minute), kgo.ProducerBatchCompression(kgo.NoCompression()),
		// This is librdkafka's timeout, and the longest one of the Java client.
		kgo.DialTimeout(30 * time.Second),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())}
	return must(kgo.NewClient(append(common, options...)...))
}

func (c *company) create() {
	client := c.connect("operator")
	defer client.Close()
	for names := range slices.Chunk(c.topics, 500) {
		request := kmsg.NewPtrCreateTopicsRequest()
		for _, name := range names {
			request.Topics = append(request.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: -1})
		}
		for _, topic := range must(request.RequestWith(background, client)).Topics {
			must(topic, kerr.ErrorForCode(topic.ErrorCode))
		}
	}
}

// start spreads the applications over one pace, so their transactions are spread too.
func (c *company) start() {
	var bulkTopics []string
	for index, topics := range slices.Collect(slices.Chunk(c.topics, *topicsEach)) {
		name := c.ledgers[topics[0]].group
		go c.consume(name, topics[:transactionalTopics], index%2 == 0)
		c.workers.Go(func() { c.transact(name, topics[:transactionalTopics]) })
		bulkTopics = append(bulkTopics, topics[transactionalTopics:]...)
		time.Sleep(*pace / time.Duration(*applicationCount))
	}
	c.workers.Go(func() { c.produce(bulkTopics) })
	c.workers.Go(c.export)
}

// repeat calls work at that interval, until the producers are stopped.
func (c *company) repeat(interval time.Duration, work func()) {
	for ticks := time.Tick(interval); c.working.Err() == nil; {
		work()
		select {
		case <-ticks:
		case <-c.working.Done():
		}
	}
}
