// The applications of ../../regions.ts, which use franz-go, and the network between its regions. Each process is one of them.
//
//	produce   writes numbered records at a steady rate, and prints those that were acknowledged or committed
//	consume   prints the committed records that it reads
//	network   passes connections on with a delay (network.go)
//
// A record is printed as "PARTITION OFFSET NUMBER DUE_MS NOW_MS". The line "stop" on stdin ends a client cleanly. The end of stdin ends
// it at once, as the loss of its region would.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A value begins with the number of its record.
const numberDigits = 12

var (
	bootstrap = flag.String("bootstrap", "", "HOST:PORT,...")
	topic     = flag.String("topic", "", "")

	output     = bufio.NewWriterSize(os.Stdout, 1<<16)
	outputLock sync.Mutex
)

func check(err error) {
	if err != nil {
		flush()
		log.Fatal(err)
	}
}

func printRecord(record *kgo.Record) {
	nowMs := float64(time.Now().UnixMicro()) / 1000
	outputLock.Lock()
	defer outputLock.Unlock()
	fmt.Fprintf(output, "%d %d %s %d %.1f\n", record.Partition, record.Offset, record.Value[:numberDigits], record.Timestamp.UnixMilli(), nowMs)
}

func flush() {
	outputLock.Lock()
	defer outputLock.Unlock()
	output.Flush()
}

func main() {
	flag.CommandLine.Parse(os.Args[2:])
	if os.Args[1] == "network" {
		runNetwork()
		return
	}
	running, stop := context.WithCancel(context.Background())
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			stop()
		}
		outputLock.Lock()
		output.Flush()
		os.Exit(0)
	}()
	go func() {
		for range time.Tick(50 * time.Millisecond) {
			flush()
		}
	}()
	map[string]func(context.Context){"produce": produce, "consume": consume}[os.Args[1]](running)
	flush()
}
