// The load of -application: producers that choose partitions with franz-go's own partitioner, and one group that the server assigns.
// A record's number is in its value, because its partition is not known ahead. Only the commands latencies and finish are obeyed.
package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const shareProtocol = "share"

type fate struct {
	isAcknowledged, isRead bool
	// Where it was first read.
	partition int32
	offset    int64
}

type application struct {
	options            options
	producers, members []*kgo.Client
	stop               chan struct{}
	writing            sync.WaitGroup
	sync.Mutex
	// By the record's number.
	fates []fate
	// Records that were read and never written.
	strangers int
	// Deliveries of a record from another place than the first one.
	doubled int
}

// startApplication needs zones and -latencies. Without keys, producers are rack-aware.
func startApplication(o options, protocol string, hasKeys bool) (*application, error) {
	if len(o.zones) == 0 || o.meter == nil || protocol != consumerProtocol && protocol != shareProtocol {
		return nil, fmt.Errorf("-application needs -zone, -latencies, and %q or %q", consumerProtocol, shareProtocol)
	}
	a := &application{options: o, stop: make(chan struct{})}
	for n := range o.producers {
		own := o.forClient(n)
		client, err := openProducer(own, kgo.Rack(own.zone.name), kgo.RackAwarePartitioning())
		if err != nil {
			return nil, err
		}
		a.producers = append(a.producers, client)
	}
	name := topic + "-" + protocol
	joining := []kgo.Opt{kgo.ConsumerGroup(name), kgo.ServerSideBalancer(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.AutoCommitInterval(time.Second), kgo.AutoCommitCallback(clientErrors.noteCommit)}
	if protocol == shareProtocol {
		if err := startSharesAtEarliest(a.producers[0], name); err != nil {
			return nil, err
		}
		noteAcks := func(_ *kgo.Client, results kgo.ShareAckResults) {
			clientErrors.note("acknowledgement", results.Error())
		}
		joining = []kgo.Opt{kgo.ShareGroup(name), kgo.ShareAckCallback(noteAcks)}
	}
	for n := range o.members {
		reading := []kgo.Opt{kgo.ConsumeTopics(topic), kgo.FetchMaxWait(250 * time.Millisecond)}
		client, err := kgo.NewClient(slices.Concat(o.forClient(n).clientOptions(), joining, reading)...)
		if err != nil {
			return nil, err
		}
		a.members = append(a.members, client)
		go a.follow(client)
	}
	a.writing.Go(func() { a.write(hasKeys) })
	return a, nil
}

func startSharesAtEarliest(client *kgo.Client, group string) error {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: group,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: kmsg.StringPtr("earliest")}},
	}}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

// write is an open loop. The producers take the steps of the interval in turn.
func (a *application) write(hasKeys bool) {
	o := a.options
	filler := make([]byte, 1<<20+o.recordBytes)
	random := rand.New(rand.NewSource(o.seed))
	random.Read(filler)
	pause, due, owed := o.interval/time.Duration(o.steps), time.Now(), 0.0
	for step := 0; ; step++ {
		select {
		case <-a.stop:
			return
		case <-time.After(time.Until(due)):
		}
		for owed += o.rate * pause.Seconds() / float64(o.recordBytes); owed >= 1; owed-- {
			start := random.Intn(1 << 20)
			record := &kgo.Record{Topic: topic, Value: slices.Clone(filler[start : start+o.recordBytes]), Timestamp: due}
			a.Lock()
			binary.BigEndian.PutUint64(record.Value, uint64(len(a.fates)))
			a.fates = append(a.fates, fate{})
			a.Unlock()
			if hasKeys {
				record.Key = record.Value[:8]
			}
			a.producers[step%len(a.producers)].Produce(context.Background(), record, a.settled)
		}
		due = due.Add(pause)
	}
}

func (a *application) settled(record *kgo.Record, err error) {
	if clientErrors.note("producer", err); err != nil {
		return
	}
	a.options.meter.acknowledged.add(record, time.Now())
	a.Lock()
	defer a.Unlock()
	a.fates[binary.BigEndian.Uint64(record.Value)].isAcknowledged = true
}

// follow measures only the first delivery of a record.
func (a *application) follow(client *kgo.Client) {
	for {
		fetches := client.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		clientErrors.noteFetches("member", fetches)
		now := time.Now()
		a.Lock()
		fetches.EachRecord(func(record *kgo.Record) {
			if len(record.Value) != a.options.recordBytes || binary.BigEndian.Uint64(record.Value) >= uint64(len(a.fates)) {
				a.strangers++
			} else if state := &a.fates[binary.BigEndian.Uint64(record.Value)]; !state.isRead {
				state.isRead, state.partition, state.offset = true, record.Partition, record.Offset
				a.options.meter.read.add(record, now)
			} else if state.partition != record.Partition || state.offset != record.Offset {
				a.doubled++
			}
		})
		a.Unlock()
	}
}

func (a *application) obey(command string) (any, error) {
	switch command {
	case "latencies":
		return a.options.meter.take(), nil
	case "finish":
		return a.finish()
	}
	return nil, fmt.Errorf("an application does not know the command %q", command)
}

func (a *application) countFaults() (unread, strangers int) {
	a.Lock()
	defer a.Unlock()
	for _, state := range a.fates {
		if state.isAcknowledged && !state.isRead {
			unread++
		}
	}
	return unread, a.strangers
}

// finish gives the group a minute to read every acknowledged record. It answers as the other load does, without histories.
func (a *application) finish() (any, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	close(a.stop)
	a.writing.Wait()
	for _, client := range a.producers {
		if err := client.Flush(ctx); err != nil {
			return nil, fmt.Errorf("records were neither acknowledged nor refused: %w", err)
		}
	}
	unread, strangers := a.countFaults()
	for ; unread > 0 && ctx.Err() == nil; unread, strangers = a.countFaults() {
		time.Sleep(20 * time.Millisecond)
	}
	for _, client := range a.members {
		closeMember(client)
	}
	findings := []string{}
	if unread+strangers > 0 {
		findings = append(findings, fmt.Sprintf("the group did not read %d acknowledged records, and read %d that nobody wrote", unread, strangers))
	}
	a.Lock()
	defer a.Unlock()
	if a.doubled > 0 {
		findings = append(findings, fmt.Sprintf("the group read %d records that are stored twice", a.doubled))
	}
	return map[string]any{"partitions": []any{}, "copies": []any{}, "findings": findings, "clientErrors": clientErrors.all(), "epochRises": listEpochRises()}, nil
}
