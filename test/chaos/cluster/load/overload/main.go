// The clients of `../../../overload.ts` and `backlog.ts`. Each line on stdin is answered with one line of JSON.
//
//	partitions TOPIC COUNT                             it has so many partitions, and not six
//	run NAME PRODUCERS BYTES_PER_SECOND RECORD_BYTES   idempotent producers write to the topic NAME, and drop what they cannot buffer
//	end NAME                                           they end at once
//	probe TOPIC                                        answers when a new producer has written to each partition
//	follow TOPIC [MEMBERS]                             a group reads it, by default with two members
//	read TOPIC | read off                              a consumer reads it from its start, again and again
//	figures                                            what has happened since the last time
//	verify TOPIC                                       reads it, and compares it with what was acknowledged
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

type figures struct {
	Bytes   int `json:"bytes"`
	Records int `json:"records"`
	// Those that producers have written.
	Batches int     `json:"batches"`
	P99Ms   float64 `json:"p99Ms"`
	MaxMs   float64 `json:"maxMs"`
	Errors  int     `json:"errors"`
	// The text of the first of them.
	FirstError string `json:"firstError"`
	// Responses with a throttle time.
	Throttled int `json:"throttled"`
	latencies []float64
}

var (
	lock        sync.Mutex
	seen        = map[string]*figures{}
	assignments atomic.Int64
)

func note(name string, change func(*figures)) {
	lock.Lock()
	defer lock.Unlock()
	if seen[name] == nil {
		seen[name] = &figures{}
	}
	change(seen[name])
}

func (f *figures) noteError(err error) {
	if f.Errors++; f.Errors == 1 {
		f.FirstError = err.Error()
	}
}

func takeFigures() any {
	lock.Lock()
	defer lock.Unlock()
	taken := seen
	seen = map[string]*figures{}
	for _, each := range taken {
		if slices.Sort(each.latencies); len(each.latencies) > 0 {
			each.P99Ms = each.latencies[len(each.latencies)*99/100]
			each.MaxMs = each.latencies[len(each.latencies)-1]
		}
	}
	return map[string]any{"loads": taken, "assignments": assignments.Swap(0)}
}

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(os.Args[1]))...)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func number(text string) int {
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		log.Fatal(err)
	}
	return int(value)
}

func main() {
	ends := map[string]context.CancelFunc{}
	begin := func(name string) context.Context {
		ctx, end := context.WithCancel(context.Background())
		ends[name] = end
		return ctx
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		var answer any = struct{}{}
		switch words[0] {
		case "run":
			ctx, count := begin(words[1]), number(words[2])
			for range count {
				go produce(ctx, words[1], float64(number(words[3]))/float64(count), number(words[4]))
			}
		case "partitions":
			partitionCounts[words[1]] = int32(number(words[2]))
		case "probe":
			probe(words[1])
		case "end":
			ends[words[1]]()
		case "follow":
			ctx := begin("group")
			for range number(append(words, "2")[2]) {
				go follow(ctx, words[1])
			}
		case "read":
			if words[1] == "off" {
				ends["reader"]()
			} else {
				go readAgain(begin("reader"), words[1])
			}
		case "figures":
			answer = takeFigures()
		case "verify":
			answer = verify(words[1])
		default:
			log.Fatalf("no command %q", words[0])
		}
		text, _ := json.Marshal(answer)
		fmt.Println(string(text))
	}
}
