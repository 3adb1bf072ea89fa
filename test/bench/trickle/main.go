// A light open-loop load for ../three-zones.ts: one idempotent producer without linger, and groups that each read everything.
// Latency runs from a record's planned time. A thread that only sleeps shows how late this machine wakes anybody.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

type series struct {
	sync.Mutex
	ms     []float64
	stalls map[int]int // second of the window -> its longest latency, if above 20 ms
}

func (s *series) add(planned, from, to time.Time) {
	if planned.Before(from) || !planned.Before(to) {
		return
	}
	ms := float64(time.Since(planned).Microseconds()) / 1000
	s.Lock()
	defer s.Unlock()
	s.ms = append(s.ms, ms)
	if second := int(planned.Sub(from).Seconds()); ms > 20 {
		s.stalls[second] = max(s.stalls[second], int(ms))
	}
}

func (s *series) figures() map[string]any {
	s.Lock()
	defer s.Unlock()
	slices.Sort(s.ms)
	at := func(share float64) float64 { return s.ms[int(share*float64(len(s.ms)-1))] }
	return map[string]any{"count": len(s.ms), "p50": at(0.5), "p90": at(0.9), "p99": at(0.99), "p999": at(0.999), "stalls": s.stalls}
}

// Returns the CPU milliseconds of these processes' first threads and of all their threads, and the machine's idle milliseconds.
func readCPU(pids []string) (loops, all, idle float64) {
	field := func(path string, index int) float64 {
		text, _ := os.ReadFile(path)
		value, _ := strconv.ParseFloat(strings.Fields(string(text))[index], 64)
		return value
	}
	for _, pid := range pids {
		loops += field("/proc/"+pid+"/task/"+pid+"/schedstat", 0) / 1e6
		all += 10 * (field("/proc/"+pid+"/stat", 13) + field("/proc/"+pid+"/stat", 14))
	}
	return loops, all, 10 * (field("/proc/stat", 4) + field("/proc/stat", 5))
}

func main() {
	bootstrap, ca, pids := flag.String("bootstrap", "", ""), flag.String("ca", "", ""), flag.String("pids", "", "the brokers, with spaces")
	rate, groups := flag.Int("rate", 100, "records of 1 kB a second"), flag.Int("groups", 3, "")
	warm, seconds := flag.Int("warm", 5, "seconds that do not count"), flag.Int("seconds", 60, "")
	flag.Parse()
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(1 << 30)
	pem, err := os.ReadFile(*ca)
	if err != nil {
		log.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	connect := func(options ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(*bootstrap), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}))...)
		if err != nil {
			log.Fatal(err)
		}
		return client
	}
	began := time.Now()
	from := began.Add(time.Duration(*warm) * time.Second)
	to := from.Add(time.Duration(*seconds) * time.Second)
	acks, reads, wakes := &series{stalls: map[int]int{}}, &series{stalls: map[int]int{}}, &series{stalls: map[int]int{}}
	for group := range *groups {
		client := connect(kgo.ConsumerGroup(fmt.Sprint("g", began.Unix(), "-", group)), kgo.ConsumeTopics("trickle"),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.FetchMaxWait(500*time.Millisecond))
		go func() {
			for {
				client.PollFetches(context.Background()).EachRecord(func(record *kgo.Record) {
					reads.add(began.Add(time.Duration(binary.BigEndian.Uint64(record.Key))), from, to)
				})
			}
		}()
	}
	go func() {
		runtime.LockOSThread()
		for pause := syscall.NsecToTimespec(10e6); ; {
			planned := time.Now().Add(10 * time.Millisecond)
			if syscall.Nanosleep(&pause, nil) == nil {
				wakes.add(planned, from, to)
			}
		}
	}()
	producer := connect(kgo.DefaultProduceTopic("trickle"), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	var loops, all, idle float64
	measuring := false
	for number := 0; ; number++ {
		offset := time.Duration(number) * time.Second / time.Duration(*rate)
		planned := began.Add(offset)
		if !planned.Before(to) {
			break
		}
		if !measuring && !planned.Before(from) {
			measuring = true
			loops, all, idle = readCPU(strings.Fields(*pids))
		}
		var value []byte
		for len(value) < 1000 {
			value = fmt.Appendf(value, `{"order":%d,"sku":"LAMP-%d","state":"paid","cents":%d},`, number, rand.Intn(900), rand.Intn(99999))
		}
		time.Sleep(time.Until(planned))
		producer.Produce(context.Background(), &kgo.Record{Key: binary.BigEndian.AppendUint64(nil, uint64(offset)), Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				log.Fatal(err)
			}
			acks.add(planned, from, to)
		})
	}
	loopsAfter, allAfter, idleAfter := readCPU(strings.Fields(*pids))
	time.Sleep(2 * time.Second)
	count := float64(*rate * *seconds)
	json.NewEncoder(os.Stdout).Encode(map[string]any{"ack": acks.figures(), "delivery": reads.figures(), "wake": wakes.figures(), "sent": count,
		"loopMsEach": (loopsAfter - loops) / count, "cpuMsEach": (allAfter - all) / count,
		"busy": 100 - (idleAfter-idle)/10/float64(*seconds*runtime.NumCPU())})
}
