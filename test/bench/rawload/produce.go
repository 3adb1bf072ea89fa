// Producers of ready-made requests (Produce version 7, acks=all).
package main

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"hash/crc32"
	"log"
	"math/rand"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

var (
	conns     = flag.Int("conns", 1, "producers")
	per       = flag.Int("per-request", 1, "partitions in a request")
	records   = flag.Int("records", 1, "in a batch")
	size      = flag.Int("size", 1000, "bytes of a value")
	keys      = flag.Bool("keys", false, "gives each record a key")
	codec     = flag.String("codec", "none", "none, lz4 or zstd")
	rate      = flag.Int("rate", 0, "requests a second of all connections, with latency from the planned time of each; 0 is full speed")
	inFlight  = flag.Int("in-flight", 5, "requests of a connection, at full speed")
	megabytes = flag.Int("megabytes", 0, "at full speed: ends after so many, instead of after -seconds")

	zstdEncoder, _ = zstd.NewWriter(nil, zstd.WithEncoderCRC(false), zstd.WithEncoderConcurrency(1))
)

// compress also returns the attributes of the batch.
func compress(body []byte) ([]byte, int) {
	switch *codec {
	case "none":
		return body, 0
	case "lz4":
		var packed bytes.Buffer
		writer := lz4.NewWriter(&packed)
		check(writer.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)))
		_, err := writer.Write(body)
		check(err)
		check(writer.Close())
		return packed.Bytes(), 3
	case "zstd":
		return zstdEncoder.EncodeAll(body, nil), 4
	}
	log.Fatalf("-codec must be none, lz4 or zstd, not %q", *codec)
	return nil, 0
}

func appendKey(record []byte) []byte {
	if !*keys {
		return binary.AppendVarint(record, -1)
	}
	key := fmt.Sprintf("c-%x", rand.Int31())
	return append(binary.AppendVarint(record, int64(len(key))), key...)
}

// batch holds records of order events as JSON text, which compress like real data.
func batch() []byte {
	var body, value []byte
	for i := range *records {
		for value = value[:0]; len(value) < *size; {
			value = fmt.Appendf(value, `{"order":%d,"customer":"c-%x","sku":"item-%d","cents":%d,"status":"paid"}`, rand.Int63n(1e9), rand.Int31(), rand.Intn(5000), rand.Intn(1e5))
		}
		record := appendKey(binary.AppendVarint([]byte{0, 0}, int64(i)))
		record = append(append(binary.AppendVarint(record, int64(*size)), value[:*size]...), 0)
		body = append(binary.AppendVarint(body, int64(len(record))), record...)
	}
	body, attributes := compress(body)
	now := int(time.Now().UnixMilli())
	tail := append(frame{}.i16(attributes).i32(*records-1).i64(now).i64(now).i64(-1).i16(-1).i32(-1).i32(*records), body...)
	head := append(frame{}.i64(0).i32(len(tail)+9).i32(-1), 2)
	return append(head.i32(int(crc32.Checksum(tail, crc32.MakeTable(crc32.Castagnoli)))), tail...)
}

func produceRequest(firstPartition int) frame {
	request := newFrame(produceKey, 7).i16(-1).i16(-1).i32(30000).i32(1).text(*topic).i32(*per)
	for i := range *per {
		data := batch()
		request = append(request.i32((firstPartition+i)%*partitions).i32(len(data)), data...)
	}
	return request.finish()
}

type producer struct {
	*connection
	planned chan time.Time
	waitsMs []float64
}

func (p *producer) readAnswers() {
	for since := range p.planned {
		response := p.receive()
		for i := range *per {
			if code := be.Uint16(response[14+len(*topic)+30*i:]); code != 0 {
				log.Fatalf("Produce: error code %d", code)
			}
		}
		p.waitsMs = append(p.waitsMs, time.Since(since).Seconds()*1000)
	}
}

func prepareProduce() func() figures {
	requestBytes := *per * *records * *size
	// 32 MiB of different requests, so that no compressor sees the same bytes twice within a block.
	requests := make([]frame, min(40000, max(32, 32<<20/requestBytes)))
	for i := range requests {
		requests[i] = produceRequest(i * *per)
	}
	// The reader of a connection holds one request, and the others wait in its channel.
	queued := int(float64(*rate)**seconds) / *conns
	if *rate == 0 {
		queued = *inFlight - 1
	}
	producers := make([]*producer, *conns)
	var readers sync.WaitGroup
	for i := range producers {
		producers[i] = &producer{connection: connect(), planned: make(chan time.Time, queued)}
		readers.Go(producers[i].readAnswers)
	}
	followTail()
	send := func(n int, at time.Time) {
		producers[n%*conns].planned <- at
		producers[n%*conns].send(requests[n%len(requests)])
	}
	return func() figures {
		start := time.Now()
		if *rate == 0 {
			sendAtFullSpeed(start, requestBytes, send)
		} else {
			sendAtRate(start, send)
		}
		for _, p := range producers {
			close(p.planned)
		}
		readers.Wait()
		took := time.Since(start).Seconds()
		var waits []float64
		for _, p := range producers {
			waits = append(waits, p.waitsMs...)
		}
		if len(waits) == 0 {
			log.Fatal("the run was too short for one request")
		}
		awaitTail(len(waits) * *per)
		behind := time.Since(start).Seconds() - took
		slices.Sort(waits)
		at := func(share float64) float64 { return waits[int(share*float64(len(waits)-1))] }
		return figures{
			"seconds": took, "batches": float64(len(waits) * *per), "bytes": float64(len(waits) * requestBytes),
			"p50": at(.5), "p99": at(.99), "p99.9": at(.999), "fetches": float64(fetches.Load()),
			"behindMs": behind * 1000, "partitionReads": float64(partitionReads.Load()), "fetchedBytes": float64(fetchedBytes.Load()),
		}
	}
}

func sendAtFullSpeed(start time.Time, requestBytes int, send func(int, time.Time)) {
	continues := func(n int) bool {
		if *megabytes > 0 {
			return n*requestBytes < *megabytes*1e6
		}
		return time.Since(start) < length()
	}
	var senders sync.WaitGroup
	for first := range *conns {
		senders.Go(func() {
			for n := first; continues(n); n += *conns {
				send(n, time.Now())
			}
		})
	}
	senders.Wait()
}

func sendAtRate(start time.Time, send func(int, time.Time)) {
	for n := range int(float64(*rate) * *seconds) {
		at := start.Add(time.Duration(n) * time.Second / time.Duration(*rate))
		if left := time.Until(at); left > 0 {
			pause := syscall.NsecToTimespec(left.Nanoseconds())
			syscall.Nanosleep(&pause, nil)
		}
		send(n, at)
	}
}
