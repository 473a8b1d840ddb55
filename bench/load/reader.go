package main

import (
	"context"
	"time"

	"github.com/segmentio/kafka-go"
)

// reader reads a backlog with ReadMessage of kafka-go, which by default waits for a commit after each record. The time counts from the
// first record.
func reader(o options) (map[string]any, error) {
	member := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{o.brokers}, GroupID: o.topic, Topic: o.topic})
	if _, err := member.ReadMessage(context.Background()); err != nil {
		return nil, err
	}
	records := 0
	for start := time.Now(); time.Since(start).Seconds() < o.seconds; {
		if _, err := member.ReadMessage(context.Background()); err != nil {
			return nil, err
		}
		if time.Since(start).Seconds() > o.warmup {
			records++
		}
	}
	return map[string]any{"recordsPerSecond": float64(records) / (o.seconds - o.warmup)}, nil
}
