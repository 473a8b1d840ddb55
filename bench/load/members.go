package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	memberTimeoutMs = 45_000
	memberBackOff   = 250 * time.Millisecond
)

// members runs -groups groups of one member each, which share -connections clients and read no records. They join within -warmup seconds,
// and fetch their offset. Then each makes a request every -interval seconds, heartbeats and commits in turn, until -seconds after the last one
// has joined. The result has, for each broker, the groups that joined there and the longest time that one of them has waited for an answer
// since all had joined. It fails if a member loses its place, or at the end has another offset than it committed.
func members(o options) (map[string]any, error) {
	clients := make([]*kgo.Client, o.connections)
	for c := range clients {
		// Later versions name the topics of offsets by their ids.
		client, err := newClient(o, kgo.RequestRetries(0), kgo.MaxVersions(kversion.V3_9_0()))
		if err != nil {
			return nil, err
		}
		defer client.Close()
		clients[c] = client
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	all := make([]member, o.groups)
	allJoined := make(chan struct{})
	var joined, ended sync.WaitGroup
	joined.Add(len(all))
	for n := range all {
		m := &all[n]
		group := fmt.Sprintf("%s-%d-of-%d", o.topic, n, len(all))
		*m = member{client: clients[partitionOfGroup(group, len(clients))], group: group, topic: o.topic, offset: -1, allJoined: allJoined}
		ended.Go(func() {
			time.Sleep(duration(o.warmup * float64(n) / float64(len(all))))
			err := m.join()
			// The coordinator has moved before the assignment was durable.
			for errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.UnknownMemberID) {
				err = m.join()
			}
			joined.Done()
			if err == nil {
				err = m.stay(ctx, duration(o.interval))
			}
			if err != nil {
				cancel(fmt.Errorf("%s: %w", m.group, err))
			}
		})
	}
	joined.Wait()
	close(allJoined)
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-time.After(duration(o.seconds)):
	}
	cancel(nil)
	ended.Wait()

	coordinators := make(map[int32]*coordinator)
	for _, m := range all {
		if m.failure != nil {
			return nil, fmt.Errorf("%s: %w", m.group, m.failure)
		}
		if coordinators[m.joinedAt] == nil {
			coordinators[m.joinedAt] = &coordinator{}
		}
		one := coordinators[m.joinedAt]
		one.Groups++
		one.WaitMsMax = max(one.WaitMsMax, float64(m.waitMax.Nanoseconds())/1e6)
	}
	return map[string]any{"coordinators": coordinators}, nil
}

type coordinator struct {
	Groups    int     `json:"groups"`
	WaitMsMax float64 `json:"waitMsMax"`
}

type member struct {
	client     *kgo.Client
	group      string
	topic      string
	allJoined  <-chan struct{}
	broker     *kgo.Broker
	node       int32
	joinedAt   int32
	id         string
	generation int32
	offset     int64
	waitMax    time.Duration
	failure    error
}

// A static member, so that it joins with one request.
func (m *member) join() error {
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.InstanceID, join.ProtocolType = m.group, &m.group, "bench"
	join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = memberTimeoutMs, memberTimeoutMs
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "any"}}
	joined, err := call(m, join, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	m.id, m.generation, m.joinedAt = joined.MemberID, joined.Generation, m.node
	assign := kmsg.NewPtrSyncGroupRequest()
	assign.Group, assign.InstanceID, assign.MemberID, assign.Generation = m.group, &m.group, m.id, m.generation
	assign.ProtocolType, assign.Protocol = joined.ProtocolType, joined.Protocol
	assign.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: []byte{1}}}
	if _, err := call(m, assign, func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode }); err != nil {
		return err
	}
	return m.checkOffset()
}

func (m *member) stay(ctx context.Context, interval time.Duration) error {
	steps := []func() error{m.heartbeat, m.commit}
	pause := time.Duration(rand.Int63n(int64(interval)))
	for n := rand.Intn(len(steps)); m.failure == nil; n++ {
		select {
		case <-ctx.Done():
			m.allJoined = nil
			time.Sleep(time.Duration(rand.Int63n(int64(interval))))
			m.failure = m.checkOffset()
			return m.failure
		case <-time.After(pause):
		}
		m.failure = steps[n%len(steps)]()
		pause = interval
	}
	return m.failure
}

func (m *member) heartbeat() error {
	request := kmsg.NewPtrHeartbeatRequest()
	request.Group, request.InstanceID, request.MemberID, request.Generation = m.group, &m.group, m.id, m.generation
	_, err := call(m, request, func(r *kmsg.HeartbeatResponse) int16 { return r.ErrorCode })
	return err
}

func (m *member) commit() error {
	m.offset++
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.InstanceID, request.MemberID, request.Generation = m.group, &m.group, m.id, m.generation
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: m.topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: m.offset}}}}
	_, err := call(m, request, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return err
}

func (m *member) checkOffset() error {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Groups = []kmsg.OffsetFetchRequestGroup{
		{Group: m.group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: m.topic, Partitions: []int32{0}}}},
	}
	response, err := call(m, request, func(r *kmsg.OffsetFetchResponse) int16 { return r.Groups[0].ErrorCode })
	if err != nil {
		return err
	}
	if stored := response.Groups[0].Topics[0].Partitions[0].Offset; stored != m.offset {
		return fmt.Errorf("the offset is %d, and %d was committed", stored, m.offset)
	}
	return nil
}

// call sends a request to the coordinator of the member, and looks for that again after a lost connection or a retriable error.
func call[Response kmsg.Response](m *member, request kmsg.Request, errorCode func(Response) int16) (response Response, err error) {
	started := time.Now()
	for ; ; time.Sleep(memberBackOff) {
		if err = m.findCoordinator(); err == nil {
			var answer kmsg.Response
			if answer, err = m.broker.Request(context.Background(), request); err == nil {
				response = answer.(Response)
				err = kerr.ErrorForCode(errorCode(response))
			}
		}
		var refusal *kerr.Error
		if err == nil || (errors.As(err, &refusal) && !refusal.Retriable) || time.Since(started) > memberTimeoutMs*time.Millisecond {
			break
		}
		m.broker = nil
	}
	select {
	case <-m.allJoined:
		m.waitMax = max(m.waitMax, time.Since(started))
	default:
	}
	if err != nil {
		err = fmt.Errorf("%s at node %d: %w", kmsg.NameForKey(request.Key()), m.node, err)
	}
	return response, err
}

func (m *member) findCoordinator() error {
	if m.broker != nil {
		return nil
	}
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.CoordinatorKeys = []string{m.group}
	response, err := request.RequestWith(context.Background(), m.client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.Coordinators[0].ErrorCode); err != nil {
		return err
	}
	m.node = response.Coordinators[0].NodeID
	m.broker = m.client.Broker(int(m.node))
	return nil
}

// partitionOfGroup is Kafka's choice for an ASCII id. With a client for each partition of the offsets, the groups of a connection have one
// coordinator, so none of them waits behind a request for a coordinator that is being replaced.
func partitionOfGroup(group string, partitions int) int {
	var hash int32
	for _, letter := range group {
		hash = 31*hash + letter
	}
	if hash < 0 {
		hash = max(0, -hash)
	}
	return int(hash) % partitions
}

func duration(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second))
}
