// rawload sends ready-made Produce requests (version 7, acks=all), so that the load costs almost no CPU and the broker's own cost and latency show.
//
//	rawload -addr HOST:PORT -topic T -partitions 1000 -conns 50 -per-request 40 -records 1 -size 1000 -rate 500 -seconds 10 -pid PID
//
// The topic must exist, on one broker. -rate counts requests of all connections; latency runs from the planned time of a request.
// With -rate 0 each connection keeps -in-flight requests in flight. The result is one line of JSON.
package main

import (
	"bufio"
	"encoding/binary"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"math/rand"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

var be = binary.BigEndian

// batch holds records of order events as JSON text, which compress like real data.
func batch(records, size int) []byte {
	var body []byte
	for i := range records {
		var value []byte
		for len(value) < size {
			value = fmt.Appendf(value, `{"order":%d,"customer":"c-%x","sku":"item-%d","cents":%d,"status":"paid"}`, rand.Int63n(1e9), rand.Int31(), rand.Intn(5000), rand.Intn(1e5))
		}
		record := binary.AppendVarint(binary.AppendVarint([]byte{0, 0}, int64(i)), -1)
		record = append(append(binary.AppendVarint(record, int64(size)), value[:size]...), 0)
		body = append(binary.AppendVarint(body, int64(len(record))), record...)
	}
	now := uint64(time.Now().UnixMilli())
	tail := be.AppendUint64(be.AppendUint64(be.AppendUint32([]byte{0, 0}, uint32(records-1)), now), now)
	tail = append(tail, slices.Repeat([]byte{0xff}, 14)...)
	tail = append(be.AppendUint32(tail, uint32(records)), body...)
	head := append(be.AppendUint32(be.AppendUint32(make([]byte, 8), uint32(len(tail)+9)), 0xffffffff), 2)
	return append(be.AppendUint32(head, crc32.Checksum(tail, crc32.MakeTable(crc32.Castagnoli))), tail...)
}

func request(topic string, first, count, partitions, records, size int) []byte {
	b := []byte{0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0, 0, 0x75, 0x30, 0, 0, 0, 1}
	b = be.AppendUint32(append(be.AppendUint16(b, uint16(len(topic))), topic...), uint32(count))
	for i := range count {
		data := batch(records, size)
		b = append(be.AppendUint32(be.AppendUint32(b, uint32((first+i)%partitions)), uint32(len(data))), data...)
	}
	be.PutUint32(b, uint32(len(b)-4))
	return b
}

func cpuSeconds(pid int) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	user, _ := strconv.ParseFloat(fields[11], 64)
	system, _ := strconv.ParseFloat(fields[12], 64)
	return (user + system) / 100
}

func main() {
	addr, topic := flag.String("addr", "127.0.0.1:9092", ""), flag.String("topic", "load", "")
	partitions, conns, per := flag.Int("partitions", 1, ""), flag.Int("conns", 1, ""), flag.Int("per-request", 1, "partitions in a request")
	records, size := flag.Int("records", 1, "in a batch"), flag.Int("size", 1000, "bytes of a value")
	rate, seconds, pid := flag.Int("rate", 0, ""), flag.Int("seconds", 10, ""), flag.Int("pid", 0, "the broker, for its CPU time")
	inFlight := flag.Int("in-flight", 5, "requests of a connection, with -rate 0")
	settle := flag.Duration("settle", 0, "how long the broker's CPU time is counted after the load")
	flag.Parse()
	// 32 MiB of different requests, so that no compressor sees the same bytes twice within a block.
	frames := make([][]byte, min(40000, max(32, 32<<20/(*per**records**size))))
	for i := range frames {
		frames[i] = request(*topic, i**per, *per, *partitions, *records, *size)
	}
	// The reader of a connection holds one request, and the others wait in its channel.
	queued := 1 << 16
	if *rate == 0 {
		queued = *inFlight - 1
	}
	var mutex sync.Mutex
	var waits []float64
	var done sync.WaitGroup
	sockets, planned := make([]net.Conn, *conns), make([]chan time.Time, *conns)
	for c := range sockets {
		socket, err := net.Dial("tcp", *addr)
		if err != nil {
			log.Fatal(err)
		}
		sockets[c], planned[c] = socket, make(chan time.Time, queued)
		done.Go(func() {
			reader, answer := bufio.NewReader(socket), make([]byte, 64+len(*topic)+30**per)
			for since := range planned[c] {
				if _, err := io.ReadFull(reader, answer[:4]); err != nil {
					log.Fatal(err)
				}
				if _, err := io.ReadFull(reader, answer[:be.Uint32(answer)]); err != nil {
					log.Fatal(err)
				}
				for i := range *per {
					if code := be.Uint16(answer[18+len(*topic)+30*i:]); code != 0 {
						log.Fatalf("error code %d", code)
					}
				}
				mutex.Lock()
				waits = append(waits, time.Since(since).Seconds()*1000)
				mutex.Unlock()
			}
		})
	}
	send := func(c, n int, at time.Time) {
		planned[c] <- at
		if _, err := sockets[c].Write(frames[n%len(frames)]); err != nil {
			log.Fatal(err)
		}
	}
	before, start, length := cpuSeconds(*pid), time.Now(), time.Duration(*seconds)*time.Second
	var senders sync.WaitGroup
	for c := 0; *rate == 0 && c < *conns; c++ {
		senders.Go(func() {
			for n := c; time.Since(start) < length; n += *conns {
				send(c, n, time.Now())
			}
		})
	}
	for n := range *rate * *seconds {
		at := start.Add(time.Duration(n) * time.Second / time.Duration(*rate))
		if left := time.Until(at); left > 0 {
			pause := syscall.NsecToTimespec(left.Nanoseconds())
			syscall.Nanosleep(&pause, nil)
		}
		send(n%*conns, n, at)
	}
	senders.Wait()
	for _, p := range planned {
		close(p)
	}
	done.Wait()
	took := time.Since(start).Seconds()
	time.Sleep(*settle)
	cpu, batches := cpuSeconds(*pid)-before, float64(len(waits)**per)
	bytes := batches * float64(*records**size)
	slices.Sort(waits)
	at := func(share float64) float64 { return waits[int(share*float64(len(waits)-1))] }
	fmt.Printf(`{"MB/s":%.1f,"batches/s":%.0f,"p50":%.2f,"p99":%.2f,"p99.9":%.1f,"us/batch":%.1f,"s/GB":%.2f}`+"\n",
		bytes/took/1e6, batches/took, at(.5), at(.99), at(.999), cpu/batches*1e6, cpu/bytes*1e9)
}
