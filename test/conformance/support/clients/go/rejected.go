// A client that a full broker rejects (test/chaos/client-state/rejected-clients.ts):
//
//	clients franz-go|sarama rejected ACTION BOOTSTRAP TOPIC NAME PROTOCOL
package main

import (
	"context"
	"fmt"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

func runRejected(library string, args []string) {
	fmt.Println("trying")
	if library == "franz-go" {
		waitFranz(args[0], args[1], args[2], args[3], args[4])
	} else {
		waitSarama(args[0], args[1], args[2], args[3])
	}
	fmt.Println("done")
}

func repeatStep(step func() error) {
	for err := step(); err != nil; err = step() {
		fmt.Println("error", err)
		time.Sleep(time.Second)
	}
}

func waitFranz(action, bootstrap, topic, name, protocol string) {
	ctx := context.Background()
	options := []kgo.Opt{kgo.SeedBrokers(bootstrap), kgo.ClientID("shared")}
	switch action {
	case "transact":
		options = append(options, kgo.TransactionalID(name))
	case "subscribe":
		options = append(options, kgo.ConsumerGroup(name), kgo.ConsumeTopics(topic))
	}
	if protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	client, err := kgo.NewClient(options...)
	fatal(err)
	if action == "subscribe" {
		repeatStep(func() error {
			fetches := client.PollRecords(ctx, 1)
			fetches.EachRecord(func(record *kgo.Record) { fmt.Println("read", string(record.Value)) })
			return fetches.Err()
		})
		repeatStep(func() error { return client.CommitUncommittedOffsets(ctx) })
		return
	}
	if action == "transact" {
		repeatStep(client.BeginTransaction)
	}
	repeatStep(func() error {
		return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(name)}).FirstErr()
	})
	if action == "transact" {
		fatal(client.EndTransaction(ctx, kgo.TryCommit))
	}
}

type firstRecord struct{ cancel func() }

func (firstRecord) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (firstRecord) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (f firstRecord) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		session.MarkMessage(message, "")
		fmt.Println("read", string(message.Value))
		session.Commit()
		f.cancel()
	}
	return nil
}

func waitSarama(action, bootstrap, topic, name string) {
	config := sarama.NewConfig()
	config.ClientID = "shared"
	if action == "subscribe" {
		config.Consumer.Offsets.Initial = sarama.OffsetOldest
		group, err := sarama.NewConsumerGroup([]string{bootstrap}, name, config)
		fatal(err)
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		for ctx.Err() == nil {
			repeatStep(func() error { return group.Consume(ctx, []string{topic}, firstRecord{cancel}) })
		}
		return
	}
	config.Producer.Idempotent, config.Producer.Return.Successes = true, true
	config.Producer.RequiredAcks, config.Net.MaxOpenRequests = sarama.WaitForAll, 1
	if action == "transact" {
		config.Producer.Transaction.ID = name
	}
	client, err := sarama.NewClient([]string{bootstrap}, config)
	fatal(err)
	// The constructor of a producer asks for the transactional id, so there is no producer before that has succeeded.
	var producer sarama.SyncProducer
	repeatStep(func() (err error) {
		producer, err = sarama.NewSyncProducerFromClient(client)
		return err
	})
	if action == "transact" {
		fatal(producer.BeginTxn())
	}
	repeatStep(func() error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(name)})
		return err
	})
	if action == "transact" {
		fatal(producer.CommitTxn())
	}
}
