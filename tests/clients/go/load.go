package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	loadClients    = 64
	loadGroups     = 10_000
	loadMembers    = 1_000
	loadPartitions = 5_000
)

// Runs a load of scripts/measure/coordinators.py on a single broker. Prints the number of operations and their seconds.
func load(name, duration string) {
	length, err := time.ParseDuration(duration)
	check(err == nil, "%v", err)
	begun, count := time.Now(), atomic.Int64{}
	goesOn := func() bool { return time.Since(begun) < length }
	switch name {
	case "commits":
		together(loadClients, func(int) { commitOffsets(&count, goesOn) })
	case "transactions":
		together(loadClients, func(n int) { commitTransactions(n, &count, goesOn) })
	case "groups":
		together(loadClients, func(n int) { foundGroups(n, &count) })
	case "members":
		owners := make([]atomic.Bool, loadPartitions)
		together(loadMembers, func(n int) { takeShare(n, owners, &count) })
	}
	fmt.Println(count.Load(), time.Since(begun).Seconds())
}

func together(count int, work func(int)) {
	var all sync.WaitGroup
	for n := range count {
		all.Go(func() { work(n) })
	}
	all.Wait()
}

// Commits one offset at a time, for all groups in turn.
func commitOffsets(count *atomic.Int64, goesOn func() bool) {
	broker := dial()
	partitions := []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}
	request := &kmsg.OffsetCommitRequest{Version: 9, Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "narrow", Partitions: partitions}}}
	for goesOn() {
		partitions[0].Offset = count.Add(1)
		request.Group = fmt.Sprint("commits-", partitions[0].Offset%loadGroups)
		for mustRepeat(broker.call(request).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode) {
		}
	}
}

// Each transaction has a record of 100 bytes in each of two partitions.
func commitTransactions(n int, count *atomic.Int64, goesOn func() bool) {
	client := open(kgo.TransactionalID(fmt.Sprint("load-", n)), kgo.ProducerLinger(0), kgo.DefaultProduceTopic("narrow"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	ctx, value := context.Background(), make([]byte, 100)
	for goesOn() {
		err := first(client.BeginTransaction(),
			client.ProduceSync(ctx, &kgo.Record{Value: value}, &kgo.Record{Value: value, Partition: 1}).FirstErr(),
			client.EndTransaction(ctx, kgo.TryCommit))
		check(err == nil, "%v", err)
		count.Add(1)
	}
}

// Lets one member join each group of this client, and counts the groups whose member has got its partitions.
func foundGroups(n int, count *atomic.Int64) {
	broker := dial()
	var waiting []*kmsg.ConsumerGroupHeartbeatRequest
	for group := n; group < loadGroups; group += loadClients {
		waiting = append(waiting, joining(fmt.Sprint("small-", group), 0, "narrow"))
	}
	for ; len(waiting) > 0; waiting = waiting[1:] {
		if broker.beat(waiting[0]); len(owned(waiting[0])) == 0 {
			waiting = append(waiting, waiting[0])
		} else {
			count.Add(1)
		}
	}
}

// A member of one large group, until all members have equal shares. No partition may ever have two members.
func takeShare(n int, owners []atomic.Bool, content *atomic.Int64) {
	const share = loadPartitions / loadMembers
	broker, request := dial(), joining("large", n, "wide")
	for content.Load() < loadMembers {
		before := owned(request)
		response := broker.beat(request)
		if response.Assignment == nil {
			time.Sleep(time.Duration(response.HeartbeatIntervalMillis) * time.Millisecond)
			continue
		}
		for _, partition := range before {
			owners[partition].Store(false)
		}
		for _, partition := range owned(request) {
			check(!owners[partition].Swap(true), "partition %d has two members", partition)
		}
		if had, has := len(before) == share, len(owned(request)) == share; has && !had {
			content.Add(1)
		} else if had && !has {
			content.Add(-1)
		}
	}
}

func joining(group string, member int, topic string) *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: group, MemberID: fmt.Sprint("member-", member),
		RebalanceTimeoutMillis: 300_000, SubscribedTopicNames: []string{topic},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
}

func owned(request *kmsg.ConsumerGroupHeartbeatRequest) []int32 {
	if len(request.Topics) == 0 {
		return nil
	}
	return request.Topics[0].Partitions
}

// A connection with one request at a time. It leaves more CPU to the broker than a whole client does.
type link struct {
	net.Conn
	answers *bufio.Reader
}

func dial() link {
	connection, err := net.Dial("tcp", os.Getenv("BOOTSTRAP"))
	check(err == nil, "%v", err)
	return link{connection, bufio.NewReader(connection)}
}

func (l link) call(request kmsg.Request) kmsg.Response {
	const headerBytes = 5
	var size int32
	_, err := l.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 0))
	err = first(err, binary.Read(l.answers, binary.BigEndian, &size))
	check(err == nil, "%v", err)
	frame, response := make([]byte, size), request.ResponseKind()
	_, err = io.ReadFull(l.answers, frame)
	err = first(err, response.ReadFrom(frame[headerBytes:]))
	check(err == nil, "%v", err)
	return response
}

// Sends a heartbeat, and turns the request into the next one.
func (l link) beat(request *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	response := l.call(request).(*kmsg.ConsumerGroupHeartbeatResponse)
	if mustRepeat(response.ErrorCode) {
		return l.beat(request)
	}
	request.MemberEpoch, request.RebalanceTimeoutMillis, request.SubscribedTopicNames = response.MemberEpoch, -1, nil
	if response.Assignment != nil {
		request.Topics = request.Topics[:0]
		for _, topic := range response.Assignment.Topics {
			request.Topics = append(request.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic(topic))
		}
	}
	return response
}

// True, after a pause, if the coordinator is not ready.
func mustRepeat(code int16) bool {
	err := kerr.ErrorForCode(code)
	if err != nil {
		check(kerr.IsRetriable(err), "%v", err)
		time.Sleep(50 * time.Millisecond)
	}
	return err != nil
}
