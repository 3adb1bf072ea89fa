// Each new epoch and each new id of the idempotent producers, for the whole run. `../check-history.ts` judges them. The copiers are not
// watched, because with KIP-890 each of their transactions ends with a new epoch.
package main

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

type identity struct {
	ID    int64 `json:"id"`
	Epoch int16 `json:"epoch"`
}

// epochRise names the first record that was acknowledged with the new identity.
type epochRise struct {
	From      identity `json:"from"`
	To        identity `json:"to"`
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	// The client had given up a record before.
	HasGivenUp bool `json:"hasGivenUp"`
}

var epochRises struct {
	sync.Mutex
	all []epochRise
}

func listEpochRises() []epochRise {
	epochRises.Lock()
	defer epochRises.Unlock()
	return append([]epochRise{}, epochRises.all...)
}

// epochWatcher is a hook of one client. franz-go calls it for one record after the other.
type epochWatcher struct {
	// A batch of the former epoch can be acknowledged after one of the new epoch, so all of them are kept.
	seen       []identity
	hasGivenUp bool
}

var _ kgo.HookProduceRecordUnbuffered = (*epochWatcher)(nil)

func (w *epochWatcher) OnProduceRecordUnbuffered(record *kgo.Record, err error) {
	if err != nil {
		w.hasGivenUp = true
		return
	}
	now := identity{record.ProducerID, record.ProducerEpoch}
	if slices.Contains(w.seen, now) {
		return
	}
	if len(w.seen) > 0 {
		epochRises.Lock()
		epochRises.all = append(epochRises.all, epochRise{w.seen[len(w.seen)-1], now, record.Topic, record.Partition, record.Offset, w.hasGivenUp})
		epochRises.Unlock()
	}
	w.seen = append(w.seen, now)
}
