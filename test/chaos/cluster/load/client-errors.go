// The errors that the client library passes to the application, after its own retries. They are kept for the whole run.
package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type errorCounts struct {
	sync.Mutex
	byText map[string]int
}

var clientErrors = errorCounts{byText: map[string]int{}}

// note counts an error, and prints it the first time. A call that this program cancels has not failed.
func (e *errorCounts) note(client string, err error) {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrClientClosed) {
		return
	}
	text := fmt.Sprintf("%s: %v", client, err)
	e.Lock()
	defer e.Unlock()
	if e.byText[text]++; e.byText[text] == 1 {
		fmt.Fprintln(os.Stderr, text)
	}
}

func (e *errorCounts) noteFetches(client string, fetches kgo.Fetches) {
	fetches.EachError(func(_ string, _ int32, err error) { e.note(client, err) })
}

// noteCommit is the callback for a group's automatic commits.
func (e *errorCounts) noteCommit(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
	if err != nil {
		e.note("commit", err)
		return
	}
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			e.note("commit", kerr.ErrorForCode(partition.ErrorCode))
		}
	}
}

func (e *errorCounts) all() map[string]int {
	e.Lock()
	defer e.Unlock()
	return maps.Clone(e.byText)
}
