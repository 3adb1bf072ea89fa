// The clients of `../../cluster.ts` and `../../hosts.ts`: idempotent producers and consumer groups on one topic, measured while the brokers under them fail. It is told
// what to do by lines on stdin, and answers each with one line of JSON on stdout: {"error": "..."} when it could not.
//
//	begin            a window of measurement begins
//	fault            the fault is complete
//	figures          what the window has shown so far
//	describe [ADDR]  brokers, controller and leaders, as any broker or the one at ADDR tells them
//	owners ADDR      the leader of each partition of every topic, as the broker at ADDR tells it
//	rates R,R,...    from now on each partition gets this many records a second
//	outage on|off    no broker runs, or clients have found one again (client-errors.go)
//	probe MS         waits, at most this long, until a new client can use every partition (probe.go)
//	elect            preferred leaders lead again
//	move             every partition moves to the next broker
//	prepare NODE     questions for a broker that is about to be stopped (stale.go)
//	pose             the questions are put to the stopped broker
//	judge            what the broker said when it woke
//	secure FILE      every client is replaced, one by one, by one that logs in over TLS (secure.go)
//	latencies        what -latencies has measured since the last time (latencies.go)
//	finish           the load ends; the history of every partition
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const defaultTopic = "cluster"

// Only a flag changes it.
var topic = defaultTopic

type options struct {
	bootstrap   string
	topic       string
	partitions  int
	rate        float64
	recordBytes int
	interval    time.Duration
	// An interval has this many steps, each for its share of the partitions.
	steps int
	// The interval of the exactly-once loop's input.
	loopInterval time.Duration
	producers    int
	members      int
	seed         int64
	patient      bool
	// Of patient clients.
	metadataMaxAge time.Duration
	// A second group uses the protocol of KIP-848.
	bothProtocols bool
	probes        bool
	transactions  bool
	// Nil: clients neither encrypt nor log in.
	security *security
	zones    []zone
	// That of one client. Nil: none.
	zone *zone
	// The number of each partition's producer. Empty: they take turns.
	writers []int
	meter   *meter
}

// clientOptions make a client notice soon: a stopped broker is given up after a second or two, and new leaders are looked up at once.
func (o options) clientOptions() []kgo.Opt {
	if o.patient {
		return append(patientOptions(strings.Split(o.bootstrap, ","), o.zone), kgo.MetadataMaxAge(o.metadataMaxAge))
	}
	// franz-go dials a silent host once for each request that is queued for it, before it looks for new leaders. A dial includes TLS.
	dialTimeout := 250 * time.Millisecond
	if o.security != nil {
		dialTimeout = time.Second
	}
	settings := append(o.security.clientOptions(),
		kgo.SeedBrokers(strings.Split(o.bootstrap, ",")...),
		kgo.RequestTimeoutOverhead(o.patience()),
		kgo.DialTimeout(dialTimeout),
		kgo.MetadataMinAge(50*time.Millisecond),
		kgo.MetadataMaxAge(10*time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
	)
	if o.zone == nil {
		return settings
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return o.zone.dial(ctx, dialTimeout, network, address)
	}
	return append(settings, o.zone.clientID(), kgo.Dialer(dial))
}

// patience is how long a client lets a broker work on a request, and how much longer it waits for the answer.
func (o options) patience() time.Duration {
	if o.zone != nil {
		return relayPatience
	}
	return time.Second
}

type load struct {
	options     options
	adminClient *kgo.Client
	admin       admin
	producers   *producers
	// The first one is classic.
	groups []*group
	stale  *staleQuestions
	// Nil without an exactly-once loop.
	copies *copies
}

func main() {
	var o options
	flag.StringVar(&topic, "topic", defaultTopic, "")
	flag.StringVar(&o.bootstrap, "bootstrap", "", "HOST:PORT,...")
	flag.IntVar(&o.partitions, "partitions", 200, "")
	flag.Float64Var(&o.rate, "rate", 20e6, "bytes of values a second")
	flag.IntVar(&o.recordBytes, "record-bytes", 1000, "")
	flag.DurationVar(&o.interval, "interval", 50*time.Millisecond, "each partition is written this often")
	flag.IntVar(&o.steps, "steps", 10, "of an interval; with 1, all partitions are written together, in few requests")
	flag.DurationVar(&o.loopInterval, "loop-interval", 50*time.Millisecond, "each partition of the exactly-once loop is written this often")
	flag.IntVar(&o.producers, "producers", 2, "")
	flag.IntVar(&o.members, "members", 2, "of the consumer group")
	flag.Int64Var(&o.seed, "seed", 1, "")
	flag.BoolVar(&o.patient, "patient", false, "set clients up as an application would (patient.go)")
	flag.DurationVar(&o.metadataMaxAge, "metadata-max-age", 5*time.Minute, "of patient clients; the default is franz-go's")
	flag.BoolVar(&o.transactions, "transactions", false, "also run an exactly-once loop")
	flag.BoolVar(&o.bothProtocols, "both-protocols", false, "also run a consumer group with the protocol of KIP-848")
	flag.BoolVar(&o.probes, "probes", false, "create the topic that the command probe needs")
	flag.Func("zone", "NAME=FILE of a network namespace; once for each zone (zones.go)", o.addZone)
	flag.Func("writers", "the number of each partition's producer, as a JSON array", func(text string) error { return json.Unmarshal([]byte(text), &o.writers) })
	flag.BoolFunc("latencies", "measure them, with batches of at most 64 KiB", func(string) error { o.meter = &meter{}; return nil })
	connected := flag.String("connected", "", "run only the application of connected.go, on this topic")
	timeout := flag.Duration("timeout", 0, "of that application's requests, in place of the defaults")
	protocol := flag.String("application", "", "run only the load of application.go, with a group of this protocol: consumer or share")
	hasKeys := flag.Bool("keys", false, "that load's records have keys")
	flag.Parse()
	o.topic = topic
	if *connected != "" {
		o.topic = *connected
		log.Fatal(runConnected(o, *timeout))
	}
	var l interface{ obey(string) (any, error) }
	var err error
	if *protocol == "" {
		l, err = start(o)
	} else {
		l, err = startApplication(o, *protocol, *hasKeys)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	answer(map[string]any{"ready": true}, nil)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		answer(l.obey(lines.Text()))
	}
}

func answer(value any, err error) {
	if err != nil {
		value = map[string]string{"error": err.Error()}
	}
	line, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	fmt.Println(string(line))
}

func start(o options) (*load, error) {
	client, err := kgo.NewClient(o.clientOptions()...)
	if err != nil {
		return nil, err
	}
	l := &load{options: o, adminClient: client, admin: admin{client}, stale: newStaleQuestions(o.bootstrap)}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	topics := map[string]int{topic: o.partitions}
	if o.probes {
		topics[probeTopic] = o.partitions
	}
	if o.transactions {
		topics[loopInput], topics[loopOutput] = loopOptions(o).partitions, loopOptions(o).partitions
	}
	for name, partitions := range topics {
		if err := l.admin.createTopic(ctx, name, partitions); err != nil {
			return nil, fmt.Errorf("topic %s could not be created: %w", name, err)
		}
	}
	if o.transactions {
		if l.copies, err = startCopies(o); err != nil {
			return nil, err
		}
	}
	protocols := []string{classicProtocol}
	if o.bothProtocols {
		protocols = append(protocols, consumerProtocol)
	}
	for _, protocol := range protocols {
		g, err := startGroup(o, protocol)
		if err != nil {
			return nil, err
		}
		l.groups = append(l.groups, g)
	}
	l.producers, err = startProducers(o)
	return l, err
}

func (l *load) obey(command string) (any, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	command, argument, _ := strings.Cut(command, " ")
	switch command {
	case "begin":
		l.producers.begin()
		for _, g := range l.groups {
			g.begin()
		}
		return struct{}{}, nil
	case "fault":
		l.producers.markFault()
		return struct{}{}, nil
	case "figures":
		return l.figures(), nil
	case "describe":
		return l.describe(ctx, argument)
	case "owners":
		return readOwners(argument)
	case "rates":
		return struct{}{}, l.producers.setRates(argument)
	case "outage":
		return clientErrors.setOutage(argument == "on"), nil
	case "probe":
		limit, err := time.ParseDuration(argument + "ms")
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return struct{}{}, probe(ctx, l.options)
	case "elect":
		return struct{}{}, l.admin.electPreferred(ctx)
	case "move":
		moved, err := l.admin.move(ctx)
		return map[string]int{"moved": moved}, err
	case "prepare":
		node, err := strconv.Atoi(argument)
		if err != nil {
			return nil, err
		}
		view, err := l.describe(ctx, "")
		if err != nil {
			return nil, err
		}
		return struct{}{}, l.stale.prepare(int32(node), view)
	case "pose":
		return struct{}{}, l.stale.pose(ctx, l.producers.acknowledgedEnd(l.stale.partition))
	case "judge":
		return l.stale.judge(), nil
	case "secure":
		return struct{}{}, l.secure(ctx, argument)
	case "latencies":
		if l.options.meter == nil {
			return nil, errors.New("latencies needs the flag -latencies")
		}
		return l.options.meter.take(), nil
	case "finish":
		return l.finish(ctx)
	}
	return nil, fmt.Errorf("unknown command %q", command)
}

// describe asks the broker at `address`, or any broker if that is empty.
func (l *load) describe(ctx context.Context, address string) (*cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if address == "" {
		return l.admin.describe(ctx)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return admin{client.SeedBrokers()[0]}.describe(ctx)
}

// figures of a window, in ms. Where the pause of a partition has not ended, it counts up to now.
type figures struct {
	Accepting    int            `json:"accepting"`
	AcceptedMs   float64        `json:"acceptedMs"`
	PauseMs      float64        `json:"pauseMs"`
	PauseP99Ms   float64        `json:"pauseP99Ms"`
	GroupPauseMs float64        `json:"groupPauseMs"`
	Following    int            `json:"following"`
	GroupsReadOn bool           `json:"groupsReadOn"`
	Errors       map[string]int `json:"errors"`
	Acknowledged int64          `json:"acknowledged"`
}

func (l *load) figures() figures {
	now, w := time.Now(), &l.producers.window
	w.Lock()
	began, fault := w.began, w.fault
	f := figures{Errors: map[string]int{}}
	for text, count := range w.errors {
		f.Errors[text] = count
	}
	w.Unlock()
	var pauses []float64
	for _, state := range l.producers.partitions {
		state.Lock()
		wait := state.longestWait
		if !state.acceptedAt.IsZero() {
			f.Accepting++
			f.AcceptedMs = max(f.AcceptedMs, toMs(state.acceptedAt.Sub(began)))
		} else if !fault.IsZero() {
			wait = max(wait, now.Sub(fault))
		}
		for _, r := range state.acknowledged {
			f.Acknowledged += r.Count
		}
		state.Unlock()
		pauses = append(pauses, toMs(wait))
	}
	slices.Sort(pauses)
	f.PauseMs, f.PauseP99Ms = pauses[len(pauses)-1], pauses[(len(pauses)*99-1)/100]
	f.Following, f.GroupsReadOn = l.options.partitions, true
	for _, g := range l.groups {
		f.GroupsReadOn = f.GroupsReadOn && g.hasNewSince(fault)
		following, longestWait := g.progress(now)
		f.Following, f.GroupPauseMs = min(f.Following, following), max(f.GroupPauseMs, toMs(longestWait))
	}
	return f
}

func toMs(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// partitionHistory is what check-history.ts judges.
type partitionHistory struct {
	Acknowledged runs  `json:"acknowledged"`
	Failed       runs  `json:"failed"`
	Group        runs  `json:"group"`
	SecondGroup  *runs `json:"secondGroup,omitempty"`
	Log          runs  `json:"log"`
	Start        int64 `json:"start"`
	End          int64 `json:"end"`
}

// insist repeats a question, because its first connection may still lead to a lost host.
func insist[T any](ask func() (T, error)) (answer T, err error) {
	for range 4 {
		if answer, err = ask(); err == nil {
			break
		}
	}
	return answer, err
}

func (l *load) finish(ctx context.Context) (any, error) {
	if err := l.producers.finish(ctx); err != nil {
		return nil, fmt.Errorf("records were neither acknowledged nor refused: %w", err)
	}
	ends, err := insist(func() ([]int64, error) { return l.admin.offsets(ctx, l.options.partitions, logEnd) })
	if err != nil {
		return nil, err
	}
	findings := []string{}
	var reread int64
	for _, g := range l.groups {
		// franz-go falls back to the classic protocol without a word.
		if protocol, err := insist(func() (string, error) { return l.admin.groupType(ctx, g.name()) }); err != nil || protocol != g.protocol {
			findings = append(findings, fmt.Sprintf("group %s has the protocol %q (%v)", g.name(), protocol, err))
		}
		findings = append(findings, g.finish(ends)...)
		reread += g.reread
	}
	stored, err := readLog(ctx, l.options, ends)
	if err != nil {
		return nil, err
	}
	starts, err := insist(func() ([]int64, error) { return l.admin.offsets(ctx, l.options.partitions, logStart) })
	if err != nil {
		return nil, err
	}
	copied := []copyHistory{}
	if l.copies != nil {
		var differences []string
		if copied, differences, err = l.copies.finish(ctx); err != nil {
			return nil, err
		}
		findings = append(findings, differences...)
	}
	var history []partitionHistory
	for partition, state := range l.producers.partitions {
		h := partitionHistory{Acknowledged: state.acknowledged, Failed: state.failed, Group: l.groups[0].partitions[partition].records}
		h.Log, h.Start, h.End = stored[partition], starts[partition], ends[partition]
		if l.options.bothProtocols {
			h.SecondGroup = &l.groups[1].partitions[partition].records
		}
		history = append(history, h)
	}
	return map[string]any{
		"partitions":   history,
		"copies":       copied,
		"findings":     findings,
		"reread":       reread,
		"clientErrors": clientErrors.all(),
		"epochRises":   listEpochRises(),
	}, nil
}
