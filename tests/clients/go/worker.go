package main

import (
	"context"
	"fmt"
	"os/signal"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A member of a consumer group, for ../python/consumer_group.py.
func work(protocol, topic string) {
	report := func(sign string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			fmt.Println(monotonicNanos(), sign, strings.Trim(fmt.Sprint(partitions[topic]), "[]"))
		}
	}
	balancer := kgo.ServerSideBalancer()
	if protocol == "classic" {
		balancer = kgo.Balancers(kgo.RangeBalancer())
	}
	client := open(kgo.ConsumerGroup("workers"), kgo.ConsumeTopics(topic), balancer, kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(200*time.Millisecond),
		// The default pause after an error grows to almost a whole session of this group.
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }),
		kgo.OnPartitionsAssigned(report("+")), kgo.OnPartitionsRevoked(report("-")), kgo.OnPartitionsLost(report("-")))
	defer client.Close()
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
			fmt.Printf("%d =%s\n", monotonicNanos(), record.Value)
		})
		if err := client.CommitUncommittedOffsets(ctx); err != nil {
			fmt.Println(monotonicNanos(), "!", err)
		}
	}
}

// The clock of the other members. Go's own monotonic time begins with the process.
func monotonicNanos() int64 {
	const clockMonotonic = 1
	var now syscall.Timespec
	syscall.Syscall(syscall.SYS_CLOCK_GETTIME, clockMonotonic, uintptr(unsafe.Pointer(&now)), 0)
	return now.Nano()
}
