package console

import (
	"errors"
	"fmt"
	"math"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/logview"
)

// explainView is what the explanation of a record shows.
type explainView struct {
	Topic       string
	Partition   int32
	Offset      int64
	Explanation *logview.Explanation // nil if the leader is not gregor
	Unsupported string
	Subjects    [][]logview.Reason
}

func explainPage(r *request) (*page, error) {
	id, err := r.partition()
	if err != nil {
		return nil, err
	}
	offset, err := r.integer("offset", 0, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	v := &explainView{Topic: id.Topic, Partition: id.Partition, Offset: offset}
	p := &page{template: "explain", Title: fmt.Sprintf("Lifetime of %v@%d", id, offset), View: v,
		Parents: append(topicParents(id.Topic), link{Label: id.String(), URL: urlOf("partition", "topic", id.Topic, "partition", id.Partition)})}
	v.Explanation, err = r.client.ExplainRecord(r.ctx, id, offset)
	if errors.Is(err, admin.ErrNeedsGregor) && r.format != formatJSON {
		v.Unsupported = err.Error()
		return p, nil
	}
	if err != nil {
		return nil, err
	}
	for _, reason := range v.Explanation.Reasons {
		if n := len(v.Subjects); n == 0 || v.Subjects[n-1][0].Subject != reason.Subject {
			v.Subjects = append(v.Subjects, nil)
		}
		v.Subjects[len(v.Subjects)-1] = append(v.Subjects[len(v.Subjects)-1], reason)
	}
	p.Data = v.Explanation
	return p, nil
}
