// franz-go and Sarama as programs of ../../echo-clients.ts, which describes the arguments and lines.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

type echo struct {
	bootstrap, topic, clientID, rack string
	partitions                       int32
}

func runEcho(library string, args []string) {
	partitions, err := strconv.Atoi(args[2])
	fatal(err)
	e := echo{bootstrap: args[0], topic: args[1], partitions: int32(partitions), clientID: args[3], rack: args[4]}
	send := map[string]func() func(int32, string){"franz-go": e.startFranz, "sarama": e.startSarama}[library]()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		for partition := range e.partitions {
			send(partition, lines.Text())
		}
	}
}

func reportEcho(event string, partition int32, value string, err error) {
	if err != nil {
		fmt.Println("failed", err)
	} else {
		fmt.Println(event, partition, value)
	}
}

func (e echo) startFranz() func(int32, string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(e.bootstrap, ",")...), kgo.ClientID(e.clientID), kgo.Rack(e.rack),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	fatal(err)
	if e.topic != "-" {
		client.AddConsumeTopics(e.topic)
	}
	go func() {
		for {
			fetches := client.PollFetches(context.Background())
			fetches.EachError(func(_ string, partition int32, err error) { reportEcho("read", partition, "", err) })
			fetches.EachRecord(func(r *kgo.Record) { reportEcho("read", r.Partition, string(r.Value), nil) })
		}
	}()
	return func(partition int32, line string) {
		words := append(strings.Fields(line), e.topic)
		record := &kgo.Record{Topic: words[1], Partition: partition, Value: []byte(words[0])}
		client.Produce(context.Background(), record, func(r *kgo.Record, err error) {
			reportEcho("acked", partition, fmt.Sprint(words[0], " ", r.Offset), err)
		})
	}
}

func (e echo) startSarama() func(int32, string) {
	config, err := saramaConfig()
	fatal(err)
	config.ClientID, config.RackID = e.clientID, e.rack
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	config.Producer.Idempotent = true
	config.Net.MaxOpenRequests = 1
	// The default gives up after 0.3 s.
	config.Producer.Retry.Max = 300
	consumer, err := sarama.NewConsumer([]string{e.bootstrap}, config)
	fatal(err)
	for partition := range e.partitions {
		reader, err := consumer.ConsumePartition(e.topic, partition, sarama.OffsetOldest)
		fatal(err)
		go func() {
			for message := range reader.Messages() {
				reportEcho("read", partition, string(message.Value), nil)
			}
		}()
	}
	producer, err := sarama.NewAsyncProducer([]string{e.bootstrap}, config)
	fatal(err)
	go func() {
		for {
			select {
			case message := <-producer.Successes():
				reportEcho("acked", message.Partition, string(message.Value.(sarama.StringEncoder)), nil)
			case err := <-producer.Errors():
				reportEcho("acked", 0, "", err)
			}
		}
	}()
	return func(partition int32, value string) {
		producer.Input() <- &sarama.ProducerMessage{Topic: e.topic, Partition: partition, Value: sarama.StringEncoder(value)}
	}
}
