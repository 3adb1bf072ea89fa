// Creates the topic, and asks for its offsets.
package main

import (
	"flag"
	"fmt"
	"log"
	"strings"
	"time"
)

const (
	latest      = -1
	earliest    = -2
	createLimit = 2 * time.Minute
)

var (
	replicas = flag.Int("replicas", 1, "create: on the brokers 1 to N, of which 1 leads every partition")
	configs  = flag.String("configs", "", "create: settings of the topic")
)

// createTopic returns when every partition has its leader.
func createTopic() {
	request := newFrame(createTopicsKey, 4).i32(1).text(*topic)
	if *replicas == 1 {
		request = request.i32(*partitions).i16(1).i32(0)
	} else {
		request = request.i32(-1).i16(-1).i32(*partitions)
		for partition := range *partitions {
			request = request.i32(partition).i32(*replicas)
			for replica := range *replicas {
				request = request.i32(replica + 1)
			}
		}
	}
	settings := strings.FieldsFunc(*configs, func(r rune) bool { return r == ',' })
	request = request.i32(len(settings))
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		request = request.text(key).text(value)
	}
	c := connect()
	response := c.call(append(request.i32(int(createLimit.Milliseconds())), 0))
	response.take(8)
	response.text()
	if code := response.i16(); code != 0 {
		log.Fatalf("%s was not created: error code %d: %s", *topic, code, response.text())
	}
	for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		_, err := listOffsets(c, latest)
		if err == nil {
			return
		}
		if time.Since(start) > createLimit {
			log.Fatal(err)
		}
	}
}

func listOffsets(c *connection, timestamp int) ([]int, error) {
	request := newFrame(listOffsetsKey, 1).i32(-1).i32(1).text(*topic).i32(*partitions)
	for partition := range *partitions {
		request = request.i32(partition).i64(timestamp)
	}
	response, offsets := c.call(request), make([]int, *partitions)
	for range response.i32() {
		response.text()
		for range response.i32() {
			partition, code, _, offset := response.i32(), response.i16(), response.i64(), response.i64()
			if code != 0 {
				return nil, fmt.Errorf("ListOffsets of partition %d: error code %d", partition, code)
			}
			offsets[partition] = offset
		}
	}
	return offsets, nil
}

func mustListOffsets(timestamp int) []int {
	c := connect()
	defer c.socket.Close()
	offsets, err := listOffsets(c, timestamp)
	check(err)
	return offsets
}
