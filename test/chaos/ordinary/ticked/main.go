// A client with franz-go or Sarama. `../ticked-clients.ts` describes its arguments and its lines.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

var (
	library, mode, name = os.Args[1], os.Args[2], os.Args[3]
	bootstrap, topic    = strings.Split(os.Args[4], ","), os.Args[5]
	partitions          = must(strconv.Atoi(os.Args[6]))
	authority           = os.Args[7]
	login               = scram.Auth{User: os.Args[8], Pass: os.Args[9]}.AsSha512Mechanism()
	background          = context.Background()
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	secure := &tls.Config{RootCAs: x509.NewCertPool()}
	secure.RootCAs.AppendCertsFromPEM(must(os.ReadFile(authority)))
	send := map[string]func(*tls.Config) func(int32, string){"franz-go": startFranz, "Sarama": startSarama}[library](secure)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		for partition := range int32(partitions) {
			send(partition, lines.Text())
		}
	}
}

func report(partition int32, tick any, err error) {
	if err == nil {
		fmt.Printf("done %d %s\n", partition, tick)
	} else {
		fmt.Printf("failed %d %s %v\n", partition, tick, err)
	}
}

func startFranz(secure *tls.Config) func(int32, string) {
	options := []kgo.Opt{kgo.SeedBrokers(bootstrap...), kgo.DialTLSConfig(secure), kgo.SASL(login), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	// The consumers with Python and KafkaJS have no codec for Snappy.
	options = append(options, kgo.ProducerBatchCompression(kgo.NoCompression()))
	switch mode {
	case "unsequenced":
		options = append(options, kgo.DisableIdempotentWrite())
	case "consumer":
		options = append(options, kgo.ConsumerGroup(name), kgo.ConsumeTopics(topic))
	}
	client := must(kgo.NewClient(options...))
	go func() {
		for mode == "consumer" {
			fetches := client.PollFetches(background)
			if err := client.CommitUncommittedOffsets(background); err != nil {
				fmt.Println("error", err)
			}
			fetches.EachRecord(func(record *kgo.Record) { report(record.Partition, record.Value, nil) })
		}
	}()
	return func(partition int32, tick string) {
		record := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(name), Value: []byte(tick)}
		client.Produce(background, record, func(_ *kgo.Record, err error) { report(partition, tick, err) })
	}
}

// Sarama has no SCRAM of its own, so it gets that of franz-go.
type scramClient struct {
	session sasl.Session
	isDone  bool
}

func (*scramClient) Begin(_, _, _ string) error { return nil }
func (c *scramClient) Done() bool               { return c.isDone }
func (c *scramClient) Step(challenge string) (_ string, err error) {
	var response []byte
	if c.session == nil {
		c.session, response, err = login.Authenticate(background, "")
	} else {
		c.isDone, response, err = c.session.Challenge([]byte(challenge))
	}
	return string(response), err
}

type member struct{}

func (member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (member) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		session.MarkMessage(message, "")
		if len(claim.Messages()) == 0 {
			session.Commit()
		}
		report(message.Partition, message.Value, nil)
	}
	return nil
}

func startSarama(secure *tls.Config) func(int32, string) {
	config := sarama.NewConfig()
	config.Net.TLS.Enable, config.Net.TLS.Config = true, secure
	config.Net.SASL.Enable, config.Net.SASL.User, config.Net.SASL.Password = true, os.Args[8], os.Args[9]
	config.Net.SASL.Mechanism = sarama.SASLTypeSCRAMSHA512
	config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{} }
	config.Producer.Partitioner, config.Producer.Return.Successes = sarama.NewManualPartitioner, true
	if mode == "consumer" {
		group := must(sarama.NewConsumerGroup(bootstrap, name, config))
		go func() {
			for {
				if err := group.Consume(background, []string{topic}, member{}); err != nil {
					fmt.Println("error", err)
					time.Sleep(time.Second)
				}
			}
		}()
		return nil
	}
	producer := must(sarama.NewAsyncProducer(bootstrap, config))
	go func() {
		for {
			select {
			case message := <-producer.Successes():
				report(message.Partition, message.Value, nil)
			case failure := <-producer.Errors():
				report(failure.Msg.Partition, failure.Msg.Value, failure.Err)
			}
		}
	}()
	return func(partition int32, tick string) {
		producer.Input() <- &sarama.ProducerMessage{Topic: topic, Partition: partition, Key: sarama.StringEncoder(name), Value: sarama.StringEncoder(tick)}
	}
}
