// A client that a full broker rejects (test/chaos/client-state/rejected-clients.ts):
//
//	clients franz-go|sarama rejected ACTION BOOTSTRAP TOPIC NAME
package main

import (
	"context"
	"fmt"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

func runRejected(library string, args []string) {
	attempt := map[string]func(action, bootstrap, topic, name string) error{"franz-go": attemptFranz, "sarama": attemptSarama}[library]
	for {
		fmt.Println("trying")
		err := attempt(args[0], args[1], args[2], args[3])
		if err == nil {
			fmt.Println("done")
			return
		}
		fmt.Println("error", err)
		time.Sleep(time.Second)
	}
}

func attemptFranz(action, bootstrap, topic, name string) error {
	ctx := context.Background()
	options := []kgo.Opt{kgo.SeedBrokers(bootstrap), kgo.ClientID("shared")}
	switch action {
	case "transact":
		options = append(options, kgo.TransactionalID(name))
	case "subscribe":
		options = append(options, kgo.ConsumerGroup(name), kgo.ConsumeTopics(topic))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	if action == "subscribe" {
		if err := client.PollRecords(ctx, 1).Err(); err != nil {
			return err
		}
		fmt.Println("read")
		return client.CommitUncommittedOffsets(ctx)
	}
	if action == "transact" {
		if err := client.BeginTransaction(); err != nil {
			return err
		}
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(name)}).FirstErr(); err != nil || action == "produce" {
		return err
	}
	return client.EndTransaction(ctx, kgo.TryCommit)
}

type firstRecord struct{ cancel func() }

func (firstRecord) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (firstRecord) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (f firstRecord) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	session.MarkMessage(<-claim.Messages(), "")
	fmt.Println("read")
	session.Commit()
	f.cancel()
	return nil
}

func attemptSarama(action, bootstrap, topic, name string) error {
	config := sarama.NewConfig()
	config.ClientID = "shared"
	if action == "subscribe" {
		config.Consumer.Offsets.Initial = sarama.OffsetOldest
		group, err := sarama.NewConsumerGroup([]string{bootstrap}, name, config)
		if err != nil {
			return err
		}
		defer group.Close()
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		return group.Consume(ctx, []string{topic}, firstRecord{cancel})
	}
	config.Producer.Idempotent, config.Producer.Return.Successes = true, true
	config.Producer.RequiredAcks, config.Net.MaxOpenRequests = sarama.WaitForAll, 1
	if action == "transact" {
		config.Producer.Transaction.ID = name
	}
	producer, err := sarama.NewSyncProducer([]string{bootstrap}, config)
	if err != nil {
		return err
	}
	defer producer.Close()
	if action == "transact" {
		if err := producer.BeginTxn(); err != nil {
			return err
		}
	}
	if _, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(name)}); err != nil || action == "produce" {
		return err
	}
	return producer.CommitTxn()
}
