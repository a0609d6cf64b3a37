package files

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// SelectRemote lists the remote segments that arguments select, or all if there are no arguments. An argument is TOPIC,
// TOPIC:PARTITION,..., TOPIC-PARTITION, the ID of a segment, or the key of one of its objects. An argument that selects
// nothing is an error. other is called for the objects that belong to no segment.
func SelectRemote(ctx context.Context, storage *remote.Storage, args []string, other func(objectstore.Object)) (list []remote.Listed, err error) {
	var selections []string
	for _, arg := range args {
		selections = append(selections, splitPartitions(arg)...)
	}
	used := make([]bool, len(selections))
	each := func(l remote.Listed) error {
		selected := len(selections) == 0
		for i, s := range selections {
			if selects(s, &l.Segment) {
				selected, used[i] = true, true
			}
		}
		if selected {
			list = append(list, l)
		}
		return nil
	}
	if seg, ok := storage.ParseKey(strings.Join(args, " ")); ok { // a single key needs no listing of the whole bucket
		err = storage.ListPartition(ctx, seg.Partition, each)
	} else {
		err = storage.ListWithOthers(ctx, each, other)
	}
	if i := slices.Index(used, false); err == nil && i >= 0 {
		err = fmt.Errorf("the tier has no segment for %q; want TOPIC, TOPIC:PARTITION, a segment ID or an object key", selections[i])
	}
	return list, err
}

// splitPartitions turns TOPIC:0,1 into TOPIC:0 and TOPIC:1.
func splitPartitions(arg string) (list []string) {
	name, numbers, ok := strings.Cut(arg, ":")
	if !ok || strings.Contains(arg, "/") {
		return []string{arg}
	}
	for number := range strings.SplitSeq(numbers, ",") {
		list = append(list, name+":"+number)
	}
	return list
}

func selects(arg string, seg *remote.Segment) bool {
	return arg == seg.Topic || arg == seg.Partition.String() || arg == seg.Topic+":"+strconv.Itoa(int(seg.Index)) ||
		strings.Contains(arg, seg.ID.String())
}

// ByPartition splits a result of SelectRemote into the segments of each partition.
func ByPartition(list []remote.Listed) (groups [][]remote.Listed) {
	for len(list) > 0 {
		n := slices.IndexFunc(list, func(l remote.Listed) bool { return l.Segment.Partition != list[0].Segment.Partition })
		if n < 0 {
			n = len(list)
		}
		groups, list = append(groups, list[:n:n]), list[n:]
	}
	return groups
}
