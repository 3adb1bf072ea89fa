// The clients of `../../cluster.ts`: idempotent producers and a consumer group on one topic, measured while the brokers under them fail. It is told
// what to do by lines on stdin, and answers each with one line of JSON on stdout: {"error": "..."} when it could not.
//
//	begin            a window of measurement begins
//	fault            the fault is complete
//	figures          what the window has shown so far
//	describe         brokers, controller and leaders
//	elect            preferred leaders lead again
//	move             every partition moves to the next broker
//	prepare NODE     a question for a broker that is about to be stopped (stale.go)
//	pose             the question is put to the stopped broker
//	judge            what the broker said when it woke
//	secure FILE      every client is replaced, one by one, by one that logs in over TLS (secure.go)
//	finish           the load ends; the history of every partition
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const topic = "cluster"

type options struct {
	bootstrap   string
	topic       string
	partitions  int
	rate        float64
	recordBytes int
	interval    time.Duration
	producers   int
	members     int
	seed        int64
	patient     bool
	// Nil: clients neither encrypt nor log in.
	security *security
}

// clientOptions make a client notice soon: a stopped broker is given up after a second or two, and new leaders are looked up at once.
func (o options) clientOptions() []kgo.Opt {
	if o.patient {
		return patientOptions(strings.Split(o.bootstrap, ","))
	}
	return append(o.security.clientOptions(),
		kgo.SeedBrokers(strings.Split(o.bootstrap, ",")...),
		kgo.RequestTimeoutOverhead(time.Second),
		kgo.DialTimeout(time.Second),
		kgo.MetadataMinAge(50*time.Millisecond),
		kgo.MetadataMaxAge(10*time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
	)
}

type load struct {
	options   options
	admin     admin
	producers *producers
	group     *group
	stale     *staleQuestion
	// Nil without an exactly-once loop.
	copies *copies
}

func main() {
	o := options{topic: topic}
	var withCopies bool
	flag.StringVar(&o.bootstrap, "bootstrap", "", "HOST:PORT,...")
	flag.IntVar(&o.partitions, "partitions", 200, "")
	flag.Float64Var(&o.rate, "rate", 20e6, "bytes of values a second")
	flag.IntVar(&o.recordBytes, "record-bytes", 1000, "")
	flag.DurationVar(&o.interval, "interval", 50*time.Millisecond, "each partition is written this often")
	flag.IntVar(&o.producers, "producers", 2, "")
	flag.IntVar(&o.members, "members", 2, "of the consumer group")
	flag.Int64Var(&o.seed, "seed", 1, "")
	flag.BoolVar(&o.patient, "patient", false, "set clients up as an application would (patient.go)")
	flag.BoolVar(&withCopies, "transactions", false, "also run an exactly-once loop")
	flag.Parse()
	l, err := start(o, withCopies)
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

func start(o options, withCopies bool) (*load, error) {
	client, err := kgo.NewClient(o.clientOptions()...)
	if err != nil {
		return nil, err
	}
	l := &load{options: o, admin: admin{client}, stale: newStaleQuestion(o.bootstrap)}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	topics := map[string]int{topic: o.partitions}
	if withCopies {
		topics[loopInput], topics[loopOutput] = loopOptions(o).partitions, loopOptions(o).partitions
	}
	for name, partitions := range topics {
		if err := l.admin.createTopic(ctx, name, partitions); err != nil {
			return nil, fmt.Errorf("topic %s could not be created: %w", name, err)
		}
	}
	if withCopies {
		if l.copies, err = startCopies(o); err != nil {
			return nil, err
		}
	}
	if l.group, err = startGroup(o); err != nil {
		return nil, err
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
		l.group.begin()
		return struct{}{}, nil
	case "fault":
		l.producers.markFault()
		return struct{}{}, nil
	case "figures":
		return l.figures(), nil
	case "describe":
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		return l.admin.describe(ctx)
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
		return struct{}{}, l.stale.prepare(int32(node))
	case "pose":
		return struct{}{}, l.stale.pose(ctx)
	case "judge":
		return map[string]string{"finding": l.stale.judge()}, nil
	case "secure":
		return struct{}{}, l.secure(ctx, argument)
	case "finish":
		return l.finish(ctx)
	}
	return nil, fmt.Errorf("unknown command %q", command)
}

// figures of a window, in ms. Where the pause of a partition has not ended, it counts up to now.
type figures struct {
	Accepting    int            `json:"accepting"`
	AcceptedMs   float64        `json:"acceptedMs"`
	PauseMs      float64        `json:"pauseMs"`
	PauseP99Ms   float64        `json:"pauseP99Ms"`
	GroupPauseMs float64        `json:"groupPauseMs"`
	Following    int            `json:"following"`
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
	l.group.Lock()
	defer l.group.Unlock()
	for _, state := range l.group.partitions {
		wait := state.longestWait
		if !state.lastNew.IsZero() {
			wait = max(wait, now.Sub(state.lastNew))
			f.Following++
		}
		f.GroupPauseMs = max(f.GroupPauseMs, toMs(wait))
	}
	return f
}

func toMs(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// partitionHistory is what check-history.ts judges.
type partitionHistory struct {
	Acknowledged runs  `json:"acknowledged"`
	Failed       runs  `json:"failed"`
	Group        runs  `json:"group"`
	Log          runs  `json:"log"`
	Start        int64 `json:"start"`
	End          int64 `json:"end"`
}

func (l *load) finish(ctx context.Context) (any, error) {
	if err := l.producers.finish(ctx); err != nil {
		return nil, fmt.Errorf("records were neither acknowledged nor refused: %w", err)
	}
	ends, err := l.admin.offsets(ctx, l.options.partitions, logEnd)
	if err != nil {
		return nil, err
	}
	findings := []string{}
	for deadline := time.Now().Add(time.Minute); !l.group.hasRead(ends); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			findings = append(findings, "the consumer group did not reach the ends within a minute")
			break
		}
	}
	l.group.close()
	log, err := readLog(ctx, l.options, ends)
	if err != nil {
		return nil, err
	}
	starts, err := l.admin.offsets(ctx, l.options.partitions, logStart)
	if err != nil {
		return nil, err
	}
	copied := []copyHistory{}
	if l.copies != nil {
		if copied, err = l.copies.finish(ctx); err != nil {
			return nil, err
		}
	}
	var history []partitionHistory
	for partition, state := range l.producers.partitions {
		history = append(history, partitionHistory{state.acknowledged, state.failed, l.group.partitions[partition].records, log[partition], starts[partition], ends[partition]})
	}
	return map[string]any{
		"partitions":   history,
		"copies":       copied,
		"findings":     append(findings, l.group.findings...),
		"reread":       l.group.reread,
		"clientErrors": clientErrors.all(),
	}, nil
}
