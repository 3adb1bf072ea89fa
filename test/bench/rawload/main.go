// rawload is a Kafka client that costs almost no CPU, so that the broker's own cost and latency show. One broker must lead all partitions.
//
//	rawload -addr HOST:PORT -topic T -partitions 1000 -mode create -replicas 3 -configs KEY=VALUE,...
//	rawload -addr HOST:PORT -topic T -partitions 1000 -conns 50 -per-request 40 -records 1 -size 1000 -rate 500 -seconds 10 -pid PID
//	rawload ... -groups 5 -members 4     the same, while five groups of four consumers read at the tail
//	rawload -addr HOST:PORT -topic T -partitions 1 -mode catch-up -seconds 3 -pid PID
//
// The result is one line of JSON. Produced bytes are those of the values before compression, and fetched bytes are those of the batches.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"syscall"
	"time"
	"unsafe"
)

var (
	mode       = flag.String("mode", "produce", "produce, catch-up (reads the whole topic, again and again) or create")
	addr       = flag.String("addr", "127.0.0.1:9092", "the broker")
	topic      = flag.String("topic", "load", "")
	partitions = flag.Int("partitions", 1, "of the topic")
	seconds    = flag.Float64("seconds", 10, "length of the load")
	pid        = flag.Int("pid", 0, "the broker, for its CPU time")
	settle     = flag.Duration("settle", 0, "how long the broker's CPU time is counted after the load")
	hold       = flag.Bool("hold", false, "print \"ready\" when connected, start after a line on stdin, and stay connected until stdin ends")
)

type figures map[string]float64

// cpuSeconds reads the CPU clock of a process, which counts the nanoseconds of all its threads. Process 0 is this one.
func cpuSeconds(pid int) float64 {
	var value syscall.Timespec
	if _, _, errno := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(^pid<<3|2), uintptr(unsafe.Pointer(&value)), 0); errno != 0 {
		log.Fatalf("no CPU time of process %d: %v", pid, errno)
	}
	return float64(value.Nano()) / 1e9
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func length() time.Duration { return time.Duration(*seconds * float64(time.Second)) }

func main() {
	flag.Parse()
	var run func() figures
	switch *mode {
	case "create":
		createTopic()
		return
	case "produce":
		run = prepareProduce()
	case "catch-up":
		run = prepareCatchUp()
	default:
		log.Fatalf("-mode must be produce, catch-up or create, not %q", *mode)
	}
	stdin := bufio.NewReader(os.Stdin)
	if *hold {
		fmt.Println("ready")
		_, err := stdin.ReadString('\n')
		check(err)
	}
	brokerBefore, ownBefore := cpuSeconds(*pid), cpuSeconds(0)
	result := run()
	result["loadCpuSeconds"] = cpuSeconds(0) - ownBefore
	result["MB/s"], result["batches/s"] = result["bytes"]/result["seconds"]/1e6, result["batches"]/result["seconds"]
	time.Sleep(*settle)
	if *pid != 0 {
		cpu := cpuSeconds(*pid) - brokerBefore
		result["us/batch"], result["s/GB"] = cpu/result["batches"]*1e6, cpu/result["bytes"]*1e9
	}
	for name, value := range result {
		result[name] = math.Round(value*1000) / 1000
	}
	check(json.NewEncoder(os.Stdout).Encode(result))
	if *hold {
		io.Copy(io.Discard, stdin)
	}
}
