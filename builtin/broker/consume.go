package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/pawlhq/pawl/builtin/web"
)

func (s Subscription) kafka(ctx context.Context, p web.Policy, take Take) error {
	options, d, err := kafkaOptions(s.Integration.Configuration, p)
	if err != nil {
		return err
	}
	begin := func(ctx context.Context, at offsets) (offsets, error) { return at, s.begin(ctx, options, at) }
	client, err := kgo.NewClient(append(slices.Clip(options), kgo.ConsumerGroup(s.Name), kgo.InstanceID(memberID), kgo.ConsumeTopics(s.Topic),
		kgo.Balancers(kgo.RangeBalancer()), kgo.DisableAutoCommit(), kgo.ConsumeStartOffset(unknownOffset), kgo.AdjustFetchOffsetsFn(begin),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))...) // what a transaction takes back was never said
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		fetches := client.PollRecords(ctx, maxUnder)
		records := fetches.Records()
		if err := s.faults(fetches, len(records) > 0); err != nil {
			return d.because(err)
		}
		if err := taken(ctx, records, take); err != nil {
			return err
		}
		if len(records) == 0 {
			continue
		}
		if err := client.CommitRecords(ctx, records...); err != nil {
			return fmt.Errorf("commit consumer offsets: %w", err)
		}
	}
}

// faults gives an error after which the subscription has to be opened anew. That is none
// while some partitions bring records, nor when a broker has lost some: the library goes
// on with what is left.
func (s Subscription) faults(fetches kgo.Fetches, some bool) error {
	for _, e := range fetches.Errors() {
		var lost *kgo.ErrDataLoss
		if !errors.As(e.Err, &lost) && (!some || errors.Is(e.Err, context.Canceled) || errors.Is(e.Err, kgo.ErrClientClosed)) {
			return e.Err
		}
		s.warn(fmt.Errorf("partition %d: %w", e.Partition, e.Err))
	}
	return nil
}

// taken returns when all records are taken.
func taken(ctx context.Context, records []*kgo.Record, take Take) error {
	answers := make(chan bool, len(records))
	for _, r := range records {
		take(receivedRecord(r), func(taken bool) { answers <- taken })
	}
	for range records {
		select {
		case taken := <-answers:
			if !taken {
				return errNotTaken
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// offsets are places in partitions, by topic.
type offsets = map[string]map[int32]kgo.Offset

// unknownOffset stands for the place in a partition of which the group has told nothing.
var unknownOffset = kgo.NewOffset().AtStart()

// begin finds the first message to take where the place is unknown, or behind the end of
// a partition that has lost its own. The library can do it too, but asks for the end of a
// partition and for what is in it at once: what arrives between the two would be lost. So
// the end comes first here.
func (s Subscription) begin(ctx context.Context, options []kgo.Opt, at offsets) error {
	if len(at[s.Topic]) == 0 {
		return nil
	}
	admin, err := kadm.NewOptClient(options...)
	if err != nil {
		return err
	}
	defer admin.Close()
	ends, err := admin.ListEndOffsets(ctx, s.Topic)
	if err != nil && len(ends) == 0 {
		return err
	}
	since, err := admin.ListOffsetsAfterMilli(ctx, s.Since.UnixMilli(), s.Topic)
	if err != nil && len(since) == 0 {
		return err
	}
	for partition, o := range at[s.Topic] {
		end, ok := ends.Lookup(s.Topic, partition)
		first, found := since.Lookup(s.Topic, partition)
		told := ok && found && end.Err == nil && first.Err == nil
		place := o.EpochOffset()
		switch {
		case !told && o == unknownOffset:
			// Nobody serves the partition now. The library asks again, and the others go on.
			s.warn(fmt.Errorf("partition %d: cannot read the end offset: %w", partition, errors.Join(end.Err, first.Err)))
			at[s.Topic][partition] = kgo.NewOffset().AfterMilli(s.Since.UnixMilli())
		case !told, o != unknownOffset && (place.Epoch >= 0 || place.Offset <= end.Offset):
		default:
			at[s.Topic][partition] = kgo.NewOffset().At(min(end.Offset, first.Offset))
		}
	}
	return nil
}
