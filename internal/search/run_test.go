package search

import (
	"testing"
)

func TestOrder(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.createTopic(3, 1)
		f.produce(0, 1000, "a1")
		f.produce(0, 5000, "a5")
		f.produce(0, 3000, "a3") // out of order
		f.produce(1, 2000, "b2")
		f.produce(1, 4000, "b4")
		for _, limit := range []int{1, 2, 50} {
			for _, budget := range []int64{1, 0} {
				q := Query{Limit: limit, Budget: Budget{Bytes: budget}}
				result, _ := f.all(q, nil)
				f.want(result, "b4 a3 a5 b2 a1", "")
				q.Oldest = true
				result, _ = f.all(q, nil)
				f.want(result, "a1 b2 b4 a5 a3", "")
			}
		}
		f.want(f.run(Query{Limit: 2}), "b4 a3", StoppedLimit)
		f.want(f.run(Query{Filter: f.filter("a", "")}), "a3 a5 a1", "")
		f.want(f.run(Query{Partitions: []int32{1, 1}}), "b4 b2", "")
		f.want(f.run(Query{From: f.position("1"), To: f.position("2")}), "a5 b4", "")
	})
}
