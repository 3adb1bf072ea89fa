// The probe's records may be doubled only in the partitions of the broker that has failed.
package main

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOnlyAProbeMayDoubleRecordsAndOnlyAtTheFailedBroker(t *testing.T) {
	l := newLedger()
	probe, later := l.newProbe([]string{"orders-0:0"}), l.newProbe(nil)
	for _, record := range []*kgo.Record{probe[0], probe[1], later[0], l.newRecord(l.slow[0], []byte("body"))} {
		for range 2 {
			record.Offset = l.slow[record.Partition].end
			l.acknowledge(record)
		}
	}
	expected := []string{
		"record 2 is at offsets 0 and 1 of orders-0:1",
		"record 3013 is at offsets 2 and 3 of orders-0:0",
		"record 6025 is at offsets 4 and 5 of orders-0:0",
	}
	if !slices.Equal(l.findings, expected) {
		t.Errorf("the findings are %q", l.findings)
	}
}
