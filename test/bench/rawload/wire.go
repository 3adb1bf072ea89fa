// Connections, and the fields of Kafka's versions without tags.
package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"flag"
	"io"
	"log"
	"net"
	"os"
	"slices"
	"strings"
)

const (
	produceKey      = 0
	fetchKey        = 1
	listOffsetsKey  = 2
	handshakeKey    = 17
	apiVersionsKey  = 18
	createTopicsKey = 19
	authenticateKey = 36
)

var be = binary.BigEndian

var (
	login  = flag.String("login", "", "USER:PASSWORD, for SASL PLAIN")
	caFile = flag.String("ca", "", "connects with TLS, and trusts the certificates of this PEM file")
)

type frame []byte

// newFrame starts a request with correlation id 1 and no client id.
func newFrame(key, version int) frame { return frame{}.i32(0).i16(key).i16(version).i32(1).i16(-1) }

func (f frame) i16(value int) frame    { return be.AppendUint16(f, uint16(value)) }
func (f frame) i32(value int) frame    { return be.AppendUint32(f, uint32(value)) }
func (f frame) i64(value int) frame    { return be.AppendUint64(f, uint64(value)) }
func (f frame) text(text string) frame { return append(f.i16(len(text)), text...) }

func (f frame) finish() frame {
	be.PutUint32(f, uint32(len(f)-4))
	return f
}

// fields is the unread rest of a response.
type fields []byte

func (f *fields) take(count int) []byte {
	taken := (*f)[:count]
	*f = (*f)[count:]
	return taken
}

func (f *fields) i16() int     { return int(int16(be.Uint16(f.take(2)))) }
func (f *fields) i32() int     { return int(int32(be.Uint32(f.take(4)))) }
func (f *fields) i64() int     { return int(be.Uint64(f.take(8))) }
func (f *fields) text() []byte { return f.take(max(0, f.i16())) }

type connection struct {
	socket net.Conn
	reader *bufio.Reader
	buffer []byte
}

// connect returns when the broker has answered once, so that accepting the connection is no part of a run.
func connect() *connection {
	socket, err := dial()
	check(err)
	c := &connection{socket, bufio.NewReader(socket), make([]byte, 4)}
	c.call(newFrame(apiVersionsKey, 0))
	if *login != "" {
		c.logIn()
	}
	return c
}

func dial() (net.Conn, error) {
	if *caFile == "" {
		return net.Dial("tcp", *addr)
	}
	pem, err := os.ReadFile(*caFile)
	check(err)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(pem)
	// Java and librdkafka fill their TLS records from the start too.
	return tls.Dial("tcp", *addr, &tls.Config{RootCAs: trusted, DynamicRecordSizingDisabled: true})
}

func (c *connection) logIn() {
	c.call(newFrame(handshakeKey, 1).text("PLAIN"))
	token := "\x00" + strings.Replace(*login, ":", "\x00", 1)
	response := c.call(append(newFrame(authenticateKey, 0).i32(len(token)), token...))
	if code := response.i16(); code != 0 {
		log.Fatalf("the login failed: error code %d: %s", code, response.text())
	}
}

func (c *connection) send(request frame) {
	_, err := c.socket.Write(request)
	check(err)
}

// receive returns what follows the correlation id. It is valid until the next response.
func (c *connection) receive() fields {
	_, err := io.ReadFull(c.reader, c.buffer[:4])
	check(err)
	size := int(be.Uint32(c.buffer))
	c.buffer = slices.Grow(c.buffer[:0], size)[:size]
	_, err = io.ReadFull(c.reader, c.buffer)
	check(err)
	return c.buffer[4:size:size]
}

func (c *connection) call(request frame) fields {
	c.send(request.finish())
	return c.receive()
}
