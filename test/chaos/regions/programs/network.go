// A TCP proxy on loopback that delays each direction by half a round trip. It limits no bandwidth and loses no packets.
// After the line "silent" on stdin, a server that has ended sends no reset, like a machine without power. "resets" ends that.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"
)

var (
	routes    = flag.String("routes", "", "PORT:PORT,... from the proxy's to the server's")
	roundTrip = flag.Duration("round-trip", 70*time.Millisecond, "")

	isSilent atomic.Bool
)

type chunk struct {
	bytes []byte
	due   time.Time
}

func runNetwork() {
	for _, route := range strings.Split(*routes, ",") {
		from, to, _ := strings.Cut(route, ":")
		listener, err := net.Listen("tcp", "127.0.0.1:"+from)
		check(err)
		go func() {
			for {
				client, err := listener.Accept()
				check(err)
				go serve(client, "127.0.0.1:"+to)
			}
		}()
	}
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		isSilent.Store(lines.Text() == "silent")
	}
}

func serve(client net.Conn, address string) {
	// The handshake of TCP.
	time.Sleep(*roundTrip)
	if server, err := net.Dial("tcp", address); err == nil {
		go func() {
			pass(client, server)
			server.Close()
		}()
		pass(server, client)
	}
	for isSilent.Load() {
		time.Sleep(100 * time.Millisecond)
	}
	client.Close()
}

// pass returns when `from` has ended, and all its bytes have arrived.
func pass(from, to net.Conn) {
	chunks := make(chan chunk, 4096)
	go func() {
		defer close(chunks)
		for buffer := make([]byte, 256<<10); ; {
			count, err := from.Read(buffer)
			chunks <- chunk{append([]byte(nil), buffer[:count]...), time.Now().Add(*roundTrip / 2)}
			if err != nil {
				return
			}
		}
	}()
	for next := range chunks {
		time.Sleep(time.Until(next.due))
		to.Write(next.bytes)
	}
}
