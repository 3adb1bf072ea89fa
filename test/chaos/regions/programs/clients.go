// The producer and the consumer of main.go.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	partitions    = flag.Int("partitions", 1, "a producer writes to them in turn")
	rate          = flag.Float64("rate", 1000, "records a second")
	size          = flag.Int("size", 100, "bytes of a value")
	interval      = flag.Duration("interval", 20*time.Millisecond, "between two writes or transactions")
	first         = flag.Uint64("first", 0, "the number of the first record")
	transactional = flag.String("transactional-id", "", "every fourth transaction is aborted")
	group         = flag.String("group", "", "it commits every second")
)

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(*bootstrap, ",")...), kgo.MetadataMinAge(250*time.Millisecond))...)
	check(err)
	return client
}

func produce(running context.Context) {
	options := []kgo.Opt{kgo.DefaultProduceTopic(*topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(1 << 20),
		kgo.ProducerLinger(2 * time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression())}
	if *transactional != "" {
		options = append(options, kgo.TransactionalID(*transactional))
	}
	client := connect(options...)
	defer client.Close()
	letters := make([]byte, 8<<20)
	for at := range letters {
		letters[at] = byte('A' + rand.Intn(26))
	}
	ctx, begun, sent := context.Background(), time.Now(), 0
	for turn := 1; running.Err() == nil; turn++ {
		time.Sleep(*interval)
		var records []*kgo.Record
		for now := time.Now(); float64(sent) < now.Sub(begun).Seconds()**rate; sent++ {
			at := sent * *size % (len(letters) - *size)
			value := append(fmt.Appendf(make([]byte, 0, *size), "%0*d", numberDigits, *first+uint64(sent)), letters[at+numberDigits:at+*size]...)
			records = append(records, &kgo.Record{Partition: int32(sent % *partitions), Value: value, Timestamp: now})
		}
		if *transactional != "" {
			transact(client, records, turn%4 != 0)
			continue
		}
		for _, record := range records {
			client.Produce(ctx, record, func(record *kgo.Record, err error) {
				check(err)
				printRecord(record)
			})
		}
	}
	check(client.Flush(ctx))
}

func transact(client *kgo.Client, records []*kgo.Record, commits bool) {
	ctx := context.Background()
	check(client.BeginTransaction())
	check(client.ProduceSync(ctx, records...).FirstErr())
	// So that the loss of a region often finds a transaction open.
	time.Sleep(*interval)
	check(client.EndTransaction(ctx, kgo.TransactionEndTry(commits)))
	if commits {
		for _, record := range records {
			printRecord(record)
		}
	}
}

func consume(running context.Context) {
	options := []kgo.Opt{kgo.ConsumeTopics(*topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500 * time.Millisecond)}
	if *group != "" {
		options = append(options, kgo.ConsumerGroup(*group), kgo.AutoCommitInterval(time.Second), kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second))
	}
	client := connect(options...)
	defer client.Close()
	for running.Err() == nil {
		fetches := client.PollFetches(running)
		fetches.EachRecord(printRecord)
		fetches.EachError(func(_ string, _ int32, err error) {
			// The client joins again by itself after a lost session.
			var session *kgo.ErrGroupSession
			if !errors.Is(err, context.Canceled) && !errors.As(err, &session) {
				check(err)
			}
		})
	}
	if *group != "" {
		check(client.CommitUncommittedOffsets(context.Background()))
	}
}
