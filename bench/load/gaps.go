package main

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A move lasts from the last flush of the old leader until the new one has read the table. The times count from its first acknowledgement.
const (
	beforeMove = 250 * time.Millisecond
	afterMove  = 500 * time.Millisecond
)

// leaderChange is a hook that notes when the acknowledgements last began to come from another broker.
type leaderChange struct {
	lock sync.Mutex
	node int32
	at   time.Time
}

func (c *leaderChange) OnProduceBatchWritten(broker kgo.BrokerMetadata, _ string, _ int32, _ kgo.ProduceBatchMetrics) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.at.IsZero() || broker.NodeID != c.node {
		c.node, c.at = broker.NodeID, time.Now()
	}
}

func (c *leaderChange) since(start time.Time) time.Duration {
	c.lock.Lock()
	defer c.lock.Unlock()
	return c.at.Sub(start)
}

// longestGaps returns the longest time without an acknowledgement that overlaps the move, and the longest other one.
func longestGaps(acked []time.Duration, moved time.Duration) (atMove, elsewhere time.Duration) {
	slices.Sort(acked)
	for i := 1; i < len(acked); i++ {
		if acked[i] >= moved-beforeMove && acked[i-1] <= moved+afterMove {
			atMove = max(atMove, acked[i]-acked[i-1])
		} else {
			elsewhere = max(elsewhere, acked[i]-acked[i-1])
		}
	}
	return atMove, elsewhere
}
