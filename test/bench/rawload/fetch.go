// Consumers with incremental fetch sessions (Fetch version 11) and the limits of Kafka's Java consumer. They read only the headers of batches.
// A group is a set of consumers that share the partitions in ranges. They do not join at a coordinator, and commit nothing.
package main

import (
	"flag"
	"log"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxWaitMs     = 500
	maxFetchBytes = 50 << 20
	tailLimit     = time.Minute
)

var (
	groups         = flag.Int("groups", 0, "produce: groups that read every record at the tail")
	members        = flag.Int("members", 1, "consumers in a group, and in a catch-up")
	readMegabytes  = flag.Int64("read-megabytes", 0, "catch-up: at most so many a second; 0 is full speed")
	partitionBytes = flag.Int("partition-bytes", 1<<20, "max.partition.fetch.bytes")

	fetches, fetchedBatches, fetchedBytes atomic.Int64
	// A response counts once for each partition that has records in it.
	partitionReads atomic.Int64
)

type consumer struct {
	*connection
	first, end     int
	offsets        []int
	moved          []int // Partitions whose offset the session does not know yet.
	session, epoch int
}

func newGroup(offsets []int) []*consumer {
	group := make([]*consumer, min(*members, *partitions))
	for i := range group {
		group[i] = &consumer{connection: connect(), first: i * *partitions / len(group), end: (i + 1) * *partitions / len(group)}
		group[i].seek(offsets)
	}
	return group
}

func (c *consumer) seek(offsets []int) {
	c.offsets, c.moved = slices.Clone(offsets), nil
	for partition := c.first; partition < c.end; partition++ {
		c.moved = append(c.moved, partition)
	}
}

func (c *consumer) fetch(waitMs int) {
	request := append(newFrame(fetchKey, 11).i32(-1).i32(waitMs).i32(1).i32(maxFetchBytes), 0).i32(c.session).i32(c.epoch)
	if len(c.moved) == 0 {
		request = request.i32(0)
	} else {
		request = request.i32(1).text(*topic).i32(len(c.moved))
	}
	for _, partition := range c.moved {
		request = request.i32(partition).i32(-1).i64(c.offsets[partition]).i64(-1).i32(*partitionBytes)
	}
	response := c.call(request.i32(0).text(""))
	_, code, session := response.i32(), response.i16(), response.i32()
	if code != 0 || session == 0 {
		log.Fatalf("Fetch: error code %d, session %d", code, session)
	}
	c.session, c.epoch, c.moved = session, c.epoch+1, c.moved[:0]
	fetches.Add(1)
	for range response.i32() {
		response.text()
		for range response.i32() {
			partition, code := response.i32(), response.i16()
			if code != 0 {
				log.Fatalf("Fetch of partition %d: error code %d", partition, code)
			}
			response.take(24)                            // high watermark, last stable offset, log start
			response.take(16*max(0, response.i32()) + 4) // aborted transactions, preferred replica
			c.advance(partition, response.take(max(0, response.i32())))
		}
	}
}

// advance counts whole batches. Kafka may cut the last one short.
func (c *consumer) advance(partition int, records []byte) {
	batches, bytes := 0, 0
	for rest := records; len(rest) >= 12; rest = records[bytes:] {
		size := 12 + int(be.Uint32(rest[8:]))
		if size > len(rest) {
			break
		}
		if base := int(be.Uint64(rest)); base != c.offsets[partition] {
			log.Fatalf("partition %d: a batch starts at offset %d, not at %d", partition, base, c.offsets[partition])
		}
		c.offsets[partition] += int(be.Uint32(rest[23:])) + 1
		batches, bytes = batches+1, bytes+size
	}
	if batches > 0 {
		c.moved = append(c.moved, partition)
		partitionReads.Add(1)
		fetchedBytes.Add(int64(bytes))
		fetchedBatches.Add(int64(batches))
	}
}

// followTail starts the groups. They read until the program ends.
func followTail() {
	for range *groups {
		for _, c := range newGroup(mustListOffsets(latest)) {
			c.fetch(0)
			go func() {
				for {
					c.fetch(maxWaitMs)
				}
			}()
		}
	}
	fetches.Store(0)
}

// awaitTail returns when every group has read the batches that were produced.
func awaitTail(batches int) {
	for start := time.Now(); int(fetchedBatches.Load()) < batches**groups; time.Sleep(time.Millisecond) {
		if time.Since(start) > tailLimit {
			log.Fatalf("the groups have read %d of %d batches", fetchedBatches.Load(), batches**groups)
		}
	}
}

func prepareCatchUp() func() figures {
	starts, ends := mustListOffsets(earliest), mustListOffsets(latest)
	if slices.Equal(starts, ends) {
		log.Fatalf("%s has no records", *topic)
	}
	group := newGroup(starts)
	return func() figures {
		start := time.Now()
		// Only whole passes, so that a run never starts with what the run before it has left in a cache.
		for isFirst := true; isFirst || time.Since(start) < length(); isFirst = false {
			var pass sync.WaitGroup
			for _, c := range group {
				pass.Go(func() {
					c.seek(starts)
					for partition := c.first; partition < c.end; partition++ {
						for c.offsets[partition] < ends[partition] {
							c.fetch(maxWaitMs)
							if *readMegabytes > 0 {
								time.Sleep(time.Until(start.Add(time.Duration(fetchedBytes.Load() * 1000 / *readMegabytes))))
							}
						}
					}
				})
			}
			pass.Wait()
		}
		return figures{
			"seconds": time.Since(start).Seconds(), "fetches": float64(fetches.Load()),
			"batches": float64(fetchedBatches.Load()), "bytes": float64(fetchedBytes.Load()),
		}
	}
}
