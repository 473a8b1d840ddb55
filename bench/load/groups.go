package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// groups runs -connections groups of one member each for -seconds. They read a topic that gets a record a second, and commit as the client
// does by default.
func groups(o options) (map[string]any, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(o.seconds*float64(time.Second)))
	defer cancel()
	var reading atomic.Int64
	for n := range o.connections {
		member, err := newClient(o, kgo.ConsumerGroup(fmt.Sprintf("%s-%d", o.topic, n)), kgo.ConsumeTopics(o.topic))
		if err != nil {
			return nil, err
		}
		go func() {
			for hasRead := false; ctx.Err() == nil; {
				if member.PollFetches(ctx).NumRecords() > 0 && !hasRead {
					hasRead = true
					reading.Add(1)
				}
			}
		}()
	}
	producer, err := newClient(o, producerOptions(o, 0)...)
	if err != nil {
		return nil, err
	}
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		if err := producer.ProduceSync(context.Background(), &kgo.Record{Value: make([]byte, o.size)}).FirstErr(); err != nil {
			return nil, err
		}
	}
	if reading.Load() < int64(o.connections) {
		return nil, fmt.Errorf("%d of %d groups have read a record", reading.Load(), o.connections)
	}
	return map[string]any{}, nil
}
