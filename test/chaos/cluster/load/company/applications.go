// The members of groups and the producers.
package main

import (
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// refresher asks for metadata when a broker cannot be reached, as Kafka's Java client does. With the consumer protocol, franz-go 1.22
// otherwise dials a dead coordinator for longer than a session, unless it also fetches from that broker or commits.
type refresher struct{ client *kgo.Client }

func (r *refresher) OnNewClient(client *kgo.Client) { r.client = client }

func (r *refresher) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err != nil {
		r.client.ForceMetadataRefresh()
	}
}

// consume is the only member of its group. It has the default session timeout of 45 s, and commits what it has read.
func (c *company) consume(group string, topics []string, isClassic bool) {
	options := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...), kgo.DisableAutoCommit(), kgo.FetchMaxWait(*pace / 2),
		kgo.HeartbeatInterval(*pace / 4),
		// Otherwise franz-go ignores the leader epoch of a marker, and reports lost records after the next move of its partition.
		kgo.KeepControlRecords(),
	}
	if !isClassic {
		options = append(options, kgo.ServerSideBalancer(), kgo.WithHooks(&refresher{}))
	}
	client := c.connect(group, options...)
	for {
		fetches := client.PollFetches(background)
		fetches.EachError(func(_ string, _ int32, err error) { c.figures.fail("poll", err) })
		records := slices.DeleteFunc(fetches.Records(), func(record *kgo.Record) bool { return record.Attrs.IsControl() })
		if len(records) == 0 {
			continue
		}
		for _, record := range records {
			c.ledgers[record.Topic].deliver(record)
		}
		if c.figures.measure("offset commit", group, func() error { return client.CommitRecords(background, records...) }) {
			for _, record := range records {
				c.ledgers[record.Topic].commit(record.Offset + 1)
			}
		}
	}
}

// transact writes one record to each topic in a transaction. A quarter of the transactions follow an aborted one at once, and so have to
// wait for its markers. After an error, a new producer takes over the transactional id.
func (c *company) transact(id string, topics []string) {
	options := []kgo.Opt{kgo.TransactionalID(id), kgo.TransactionTimeout(time.Minute), kgo.ProducerLinger(0)}
	client := c.connect(id, options...)
	run := func(end kgo.TransactionEndTry) {
		for !c.figures.measure("transaction", id, func() error { return c.runTransaction(client, topics, end) }) {
			client.Close()
			time.Sleep(time.Second)
			client = c.connect(id, append(options, kgo.SeedBrokers(strings.Split(*bootstrap, ",")...))...)
		}
	}
	c.repeat(*pace, func() {
		if rand.IntN(4) == 0 {
			run(kgo.TryAbort)
		}
		run(kgo.TryCommit)
	})
}

func (c *company) runTransaction(client *kgo.Client, topics []string, end kgo.TransactionEndTry) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for _, topic := range topics {
		records = append(records, c.ledgers[topic].add(topic, aborted))
	}
	settle := func(result outcome) {
		for _, record := range records {
			c.ledgers[record.Topic].settle(record, result)
		}
	}
	err := client.ProduceSync(background, records...).FirstErr()
	if err == nil {
		err = client.EndTransaction(background, end)
		if end == kgo.TryCommit && err == nil {
			settle(acknowledged)
		} else if end == kgo.TryCommit {
			settle(unknown)
		}
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok && !code.Retriable {
		c.figures.find("a transaction failed with "+code.Message, topics[0])
	}
	return err
}

// produce is one idempotent producer. It reaches each topic once in four paces, so most partitions have records in a WAL.
func (c *company) produce(topics []string) {
	const stepsPerRound = 80
	client := c.connect("bulk")
	next := 0
	c.repeat(4**pace/stepsPerRound, func() {
		for range max(1, len(topics)/stepsPerRound) {
			topic := topics[next%len(topics)]
			next++
			client.Produce(background, c.ledgers[topic].add(topic, unknown), func(record *kgo.Record, err error) {
				if err != nil {
					c.figures.find("the idempotent producer failed", err.Error())
					return
				}
				c.ledgers[topic].settle(record, acknowledged)
			})
		}
	})
	must(client, client.Flush(background))
}
