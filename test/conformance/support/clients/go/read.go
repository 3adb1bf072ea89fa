// Reads partitions with gaps. gap-readers.ts describes the arguments and the output.
package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
	"github.com/rcrowley/go-metrics"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	readWait     = 100 * time.Millisecond
	readPoll     = 20 * time.Millisecond
	readDeadline = 30 * time.Second
	readsAtOnce  = 16
	// None of these libraries tells its position. A reader ends so many fetches after the last record.
	fetchesAfterLast = 3
)

type read struct {
	topic               string
	isCommitted, byTime bool
	from, last, end     int64
	maxBytes, partition int32
	showsRecords        bool
	hasLast             bool
	offsets             []string
}

// take notes a record. kafka-go also delivers markers, whose values begin with a zero.
func (r *read) take(offset int64, key, value []byte) {
	switch {
	case len(value) > 0 && value[0] == 0:
		return
	case r.showsRecords && len(key)+len(value) > 0:
		r.offsets = append(r.offsets, fmt.Sprintf("%d:%s:%s", offset, key, value))
	case len(value) > 0:
		r.offsets = append(r.offsets, fmt.Sprint(offset))
	default:
		return
	}
	r.hasLast = offset == r.last
}

// until calls poll until the last record has come and some more fetches were made.
func (r *read) until(poll func(context.Context) error, fetches func() int64) error {
	deadline := time.Now().Add(readDeadline)
	endsAt := int64(-1)
	for endsAt < 0 || fetches() < endsAt {
		ctx, cancel := context.WithTimeout(context.Background(), readPoll)
		err := poll(ctx)
		cancel()
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		if endsAt < 0 && (r.last < 0 || r.hasLast) {
			endsAt = fetches() + fetchesAfterLast
		}
		if time.Now().After(deadline) {
			return errors.New("the end was not reached")
		}
	}
	return nil
}

func readAll(name, bootstrap string, texts []string) {
	run := map[string]func(string, *read) error{"franz-go": readFranz, "sarama": readSarama, "kafka-go": readKafkaGo}[name]
	places := make(chan struct{}, readsAtOnce)
	var group sync.WaitGroup
	for _, text := range texts {
		group.Go(func() {
			places <- struct{}{}
			defer func() { <-places }()
			var r read
			var isolation, kind string
			_, err := fmt.Sscan(strings.ReplaceAll(text, ",", " "), &r.topic, &isolation, &kind, &r.from, &r.maxBytes, &r.last, &r.end)
			fatal(err)
			if fields := strings.Split(text, ","); len(fields) > 7 {
				r.showsRecords = true
				_, err = fmt.Sscan(fields[7], &r.partition)
				fatal(err)
			}
			r.isCommitted, r.byTime = isolation == "read_committed", kind == "time"
			if err := run(bootstrap, &r); err != nil {
				fatal(fmt.Errorf("%s: %w", text, err))
			}
			fmt.Printf("%s=%s\n", text, strings.Join(r.offsets, ","))
		})
	}
	group.Wait()
}

type fetchCounter struct{ atomic.Int64 }

func (c *fetchCounter) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, _ kgo.BrokerE2E) {
	if key == 1 {
		c.Add(1)
	}
}

func readFranz(bootstrap string, r *read) error {
	start := kgo.NewOffset().At(r.from)
	if r.byTime {
		start = kgo.NewOffset().AfterMilli(r.from)
	}
	isolation := kgo.ReadUncommitted()
	if r.isCommitted {
		isolation = kgo.ReadCommitted()
	}
	var fetches fetchCounter
	client, err := kgo.NewClient(
		kgo.SeedBrokers(bootstrap),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.topic: {r.partition: start}}),
		kgo.FetchIsolationLevel(isolation),
		kgo.FetchMaxPartitionBytes(r.maxBytes),
		kgo.FetchMaxWait(readWait),
		kgo.WithHooks(&fetches),
	)
	if err != nil {
		return err
	}
	defer client.Close()
	return r.until(func(ctx context.Context) error {
		polled := client.PollFetches(ctx)
		polled.EachRecord(func(record *kgo.Record) { r.take(record.Offset, record.Key, record.Value) })
		return polled.Err()
	}, fetches.Load)
}

func readSarama(bootstrap string, r *read) error {
	config, err := saramaConfig()
	if err != nil {
		return err
	}
	config.Consumer.Fetch.Default = r.maxBytes
	config.Consumer.MaxWaitTime = readWait
	config.Consumer.Return.Errors = true
	if r.isCommitted {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	client, err := sarama.NewClient([]string{bootstrap}, config)
	if err != nil {
		return err
	}
	defer client.Close()
	from := r.from
	if r.byTime {
		if from, err = client.GetOffset(r.topic, r.partition, r.from); err != nil {
			return err
		}
	}
	consumer, err := sarama.NewConsumerFromClient(client)
	if err != nil {
		return err
	}
	partition, err := consumer.ConsumePartition(r.topic, r.partition, from)
	if err != nil {
		return err
	}
	defer partition.Close()
	return r.until(func(ctx context.Context) error {
		select {
		case message := <-partition.Messages():
			r.take(message.Offset, message.Key, message.Value)
			return nil
		case err := <-partition.Errors():
			return err
		case <-ctx.Done():
			return nil
		}
	}, metrics.GetOrRegisterMeter("consumer-fetch-rate", config.MetricRegistry).Count)
}

func readKafkaGo(bootstrap string, r *read) error {
	config := kafkago.ReaderConfig{Brokers: []string{bootstrap}, Topic: r.topic, MinBytes: 1, MaxBytes: int(r.maxBytes), MaxWait: 4 * readWait}
	config.Partition = int(r.partition)
	if r.isCommitted {
		config.IsolationLevel = kafkago.ReadCommitted
	}
	reader := kafkago.NewReader(config)
	defer reader.Close()
	var err error
	if r.byTime {
		err = reader.SetOffsetAt(context.Background(), time.UnixMilli(r.from))
	} else {
		err = reader.SetOffset(r.from)
	}
	if err != nil {
		return err
	}
	var fetches int64
	return r.until(func(ctx context.Context) error {
		message, err := reader.FetchMessage(ctx)
		r.take(message.Offset, message.Key, message.Value)
		return err
	}, func() int64 {
		fetches += reader.Stats().Fetches
		return fetches
	})
}
