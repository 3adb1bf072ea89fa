// The clients of `test/chaos/ordinary.ts`: many slow partitions and one fast topic, with franz-go.
//
// Each line of the input is a command, and is answered by one line of JSON: {"error": "..."} if it has failed.
//
//	create        creates the topics
//	pace N M      the slow topics get N times their records, and the fast one M times; waits for the earlier records
//	follow        three groups begin to read, behind the newest acknowledged records
//	begin         begins a new period of the figures
//	figures       the latencies and errors of that period
//	gone ADDRESS  all clients notice at once that this host is lost
//	probe T:P...  a new client writes to every partition, and the groups read that; it may double its records in those that are named
//	settle        waits until the groups have read what was acknowledged, and lists what was wrong
//	leaders       the leader, the leader epoch and the number of in-sync replicas of every partition
//	brokers       the number of brokers that serve
//	count         the number of records in the slow topics
//	replay        a new group reads the slow topics from their start
//	compact MS    sets segment.ms of the compacted topics
//	verify        compares what is stored with what was acknowledged; the producers must be stopped
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	bootstrap      = flag.String("bootstrap", "", "HOST:PORT,...")
	authority      = flag.String("authority", "", "the PEM file of who has signed the brokers' certificate; without it, no TLS and no login")
	login          = flag.String("login", "", "USER:PASSWORD, for SCRAM-SHA-512")
	slowTopics     = flag.Int("slow-topics", 30, "each has 100 partitions, and every third is compacted")
	fastPartitions = flag.Int("fast-partitions", 12, "")
	fastRate       = flag.Float64("fast-rate", 2e6, "bytes a second")
	patience       = flag.Duration("patience", 5*time.Minute, "the limit of a command")
	zones          []*os.File
)

const (
	partitionsEach = 100
	fastTopic      = "clicks"
)

var background = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

type load struct {
	network   *network
	ledger    *ledger
	figures   *figures
	producers *producers
	groups    []*reader
}

func main() {
	flag.Func("zone", "the network namespace of a zone's clients; can be repeated", func(path string) error {
		zones = append(zones, must(os.Open(path)))
		return nil
	})
	flag.Parse()
	debug.SetGCPercent(300)
	l := &load{network: newNetwork(), ledger: newLedger(), figures: &figures{}}
	l.producers = newProducers(l)
	lines := bufio.NewScanner(os.Stdin)
	// A probe can name thousands of partitions.
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		ctx, cancel := context.WithTimeout(background, *patience)
		answer, err := l.run(ctx, strings.Fields(lines.Text()))
		cancel()
		if err != nil {
			answer = map[string]string{"error": err.Error()}
		}
		fmt.Println(string(must(json.Marshal(answer))))
	}
}

func (l *load) run(ctx context.Context, words []string) (any, error) {
	switch words[0] {
	case "create":
		return nil, l.create(ctx)
	case "pace":
		return nil, l.producers.setPace(ctx, must(strconv.ParseFloat(words[1], 64)), must(strconv.ParseFloat(words[2], 64)))
	case "follow":
		return nil, l.follow(ctx)
	case "begin":
		l.figures.begin()
		return nil, nil
	case "figures":
		return l.figures.report(), nil
	case "gone":
		l.network.lose(words[1])
		return nil, nil
	case "probe":
		return l.probe(ctx, words[1:])
	case "settle":
		return l.settle(ctx, l.groups)
	case "leaders":
		return l.listLeaders(ctx)
	case "brokers":
		client := l.network.connect(noZone, "operator")
		defer client.Close()
		response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
		if err != nil {
			return nil, err
		}
		return len(response.Brokers), nil
	case "count":
		var count int64
		for _, end := range l.ledger.listEnds(l.ledger.slow) {
			count += end
		}
		return count, nil
	case "replay":
		return l.replay(ctx)
	case "compact":
		return nil, l.compact(ctx, words[1])
	case "verify":
		return l.verify(ctx)
	}
	return nil, fmt.Errorf("there is no command %q", words[0])
}

func (l *load) create(ctx context.Context) error {
	client := l.network.connect(noZone, "operator")
	defer client.Close()
	request := kmsg.NewPtrCreateTopicsRequest()
	for name, partitions := range l.ledger.topics {
		topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: int32(len(partitions)), ReplicationFactor: -1}
		if partitions[0].isCompacted {
			topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: kmsg.StringPtr("compact")}}
		}
		request.Topics = append(request.Topics, topic)
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, topic := range response.Topics {
		if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
			return fmt.Errorf("%s: %w", topic.Topic, err)
		}
	}
	return nil
}

func (l *load) compact(ctx context.Context, segmentMs string) error {
	client := l.network.connect(noZone, "operator")
	defer client.Close()
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	l.ledger.Lock()
	for _, p := range l.ledger.slow {
		if p.wasCompacted = p.isCompacted; p.isCompacted && p.index == 0 {
			request.Resources = append(request.Resources, kmsg.IncrementalAlterConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: p.topic,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "segment.ms", Value: &segmentMs}}})
		}
	}
	l.ledger.Unlock()
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, resource := range response.Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); err != nil {
			return fmt.Errorf("%s: %w", resource.ResourceName, err)
		}
	}
	return nil
}

type leader struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	NodeID    int32  `json:"nodeId"`
	Epoch     int32  `json:"epoch"`
	InSync    int    `json:"inSync"`
}

// listLeaders includes the internal topics.
func (l *load) listLeaders(ctx context.Context) (leaders []leader, err error) {
	client := l.network.connect(noZone, "operator")
	defer client.Close()
	response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	for _, topic := range response.Topics {
		for _, each := range topic.Partitions {
			leaders = append(leaders, leader{*topic.Topic, each.Partition, each.Leader, each.LeaderEpoch, len(each.ISR)})
		}
	}
	return leaders, nil
}

func waitUntil(ctx context.Context, isDone func() bool) error {
	for !isDone() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}
