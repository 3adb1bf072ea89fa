// The applications at the source of a link: load BOOTSTRAP. They write the topics of ../topics.ts, and the group "billing" reads "plain".
// A line "TOPIC PARTITION OFFSET:KEY:VALUE" is printed for each record that is acknowledged and committed. The load ends with its input.
package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions = 3
	keys       = 100
	step       = 250 * time.Millisecond
)

func connect(options ...kgo.Opt) *kgo.Client {
	common := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(500 * time.Millisecond),
		kgo.UnknownTopicRetries(-1),
	}
	client, err := kgo.NewClient(append(common, options...)...)
	if err != nil {
		panic(err)
	}
	return client
}

// newRandom gives each writer its own numbers, which are the same in every run.
func newRandom(writer string) *rand.Rand {
	return rand.New(rand.NewPCG(1, uint64(crc32.ChecksumIEEE([]byte(writer)))))
}

// makeRecords gives one batch for each topic. Values are unique, and a tenth of those of a compacted topic are tombstones.
func makeRecords(random *rand.Rand, name string, topics ...string) (records []*kgo.Record) {
	for _, topic := range topics {
		partition := random.Int32N(partitions)
		for index := range 1 + random.IntN(20) {
			record := &kgo.Record{Topic: topic, Partition: partition, Key: fmt.Appendf(nil, "k%d", random.IntN(keys))}
			if !strings.HasPrefix(topic, "compacted") || random.IntN(10) > 0 {
				record.Value = fmt.Appendf(nil, "%s-%d", name, index)
			}
			records = append(records, record)
		}
	}
	return records
}

func report(results kgo.ProduceResults) {
	for _, result := range results {
		if record := result.Record; result.Err != nil {
			fmt.Fprintln(os.Stderr, result.Err)
		} else if record.Offset >= 0 {
			fmt.Printf("%s %d %d:%s:%s\n", record.Topic, record.Partition, record.Offset, record.Key, record.Value)
		}
	}
}

func produce(running context.Context, topic string, codec kgo.CompressionCodec) {
	random := newRandom(topic)
	client := connect(kgo.ProducerBatchCompression(codec))
	defer client.Close()
	for number := 0; running.Err() == nil; number++ {
		report(client.ProduceSync(context.Background(), makeRecords(random, fmt.Sprint("record-", number), topic)...))
		time.Sleep(step)
	}
}

// transact aborts a third of its transactions. After a failure, a new client ends what the former one has left open.
func transact(running context.Context, id string) {
	random := newRandom(id)
	var client *kgo.Client
	for number := 0; running.Err() == nil || client == nil; number++ {
		if client == nil {
			client = connect(kgo.TransactionalID(id), kgo.ProducerBatchCompression(kgo.GzipCompression()))
		}
		commits := random.IntN(3) > 0
		name := fmt.Sprintf("%s-%s-%d", map[bool]string{true: "committed", false: "aborted"}[commits], id, number)
		if err := runTransaction(random, client, makeRecords(random, name, "transactional", "compacted-transactional"), commits); err != nil {
			fmt.Fprintln(os.Stderr, id, err)
			client.Close()
			client = nil
		}
		time.Sleep(step)
	}
	client.Close()
}

func runTransaction(random *rand.Rand, client *kgo.Client, records []*kgo.Record, commits bool) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	results := client.ProduceSync(context.Background(), records...)
	if err := results.FirstErr(); err != nil {
		return err
	}
	time.Sleep(time.Duration(random.Int64N(int64(2 * step))))
	err := client.EndTransaction(context.Background(), kgo.TransactionEndTry(commits))
	if err == nil && commits {
		report(results)
	}
	return err
}

func consume(running context.Context) {
	client := connect(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("plain"), kgo.AutoCommitInterval(time.Second))
	defer client.Close()
	for running.Err() == nil {
		client.PollFetches(running)
	}
}

func main() {
	running, stop := context.WithCancel(context.Background())
	var group sync.WaitGroup
	group.Go(func() { produce(running, "plain", kgo.GzipCompression()) })
	group.Go(func() { produce(running, "trimmed", kgo.NoCompression()) })
	group.Go(func() { produce(running, "compacted", kgo.GzipCompression()) })
	group.Go(func() { transact(running, "one") })
	group.Go(func() { transact(running, "two") })
	group.Go(func() { consume(running) })
	_, _ = io.Copy(io.Discard, os.Stdin)
	stop()
	group.Wait()
	// Some readers know the end only by the last record, so compaction must not remove it.
	client := connect()
	for partition := range int32(partitions) {
		last := &kgo.Record{Topic: "compacted-transactional", Partition: partition, Key: []byte("last"), Value: []byte("last")}
		report(client.ProduceSync(context.Background(), last))
	}
}
