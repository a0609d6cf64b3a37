package console

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestChangeResetOffsets(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		const target = "reset-offsets?id=billing"
		f.createTopic("orders", 2)
		start := time.Now().Truncate(time.Minute).Add(-time.Hour)
		var records []*kgo.Record
		for i := range 20 {
			records = append(records, &kgo.Record{Topic: "orders", Partition: int32(i % 2), Timestamp: start.Add(time.Duration(i/2) * time.Minute)})
		}
		f.produce(records...)
		f.changeCommit("billing", "orders", 5)
		adm := kadm.NewClient(f.client())
		committed := func(group string, want ...int64) {
			f.Helper()
			offsets, err := adm.FetchOffsets(f.Context(), group)
			f.must(err)
			f.changeEqual([]int64{offsets["orders"][0].At, offsets["orders"][1].At}, want)
		}
		f.page(target)
		for _, c := range []struct {
			to, value, topics, flag string
			want                    []int64
		}{
			{"shift", "-2", "", "--shift=-2", []int64{3, 3}},
			{"offset", "7", "orders:1", "orders:1 --to=7", []int64{3, 7}},
			{"offset", "9223372036854775807", "orders:0, 1", "orders:0,1 --to=9223372036854775807", []int64{10, 10}},
			{"time", start.Add(4 * time.Minute).UTC().Format("2006-01-02 15:04"), "orders", "orders --to=1999-12-31T23:04:00Z", []int64{4, 4}},
			{"time", "2000-01-01 8:06:00,000[Asia/Tokyo]", "orders", "orders --to=1999-12-31T23:06:00Z", []int64{6, 6}},
			{"earliest", "", "", "--to=earliest", []int64{0, 0}},
		} {
			preview := f.post(target, changeFields("to", c.to, "value", c.value, "topics", c.topics)).shows("gregor groups reset billing " + c.flag + " --execute")
			f.confirmChange(target, preview.changeDigest()).hasStatus(http.StatusOK).shows("of group billing.")
			committed("billing", c.want...)
		}
		f.changeAudited(6, `resource="group billing" old="orders-0: 6; orders-1: 6" new="orders-0: 0; orders-1: 0"`)

		f.post(target, changeFields("to", "shift", "value", "99")).shows("2 of 2 new offsets are clamped", "orders-1 is clamped to 10, because offset 99 is past the log end")

		f.post(target, changeFields("to", "time", "value", "2000-01-01 0:04[Europe/Berlin]")).shows("Time 1999-12-31 23:04:00.000 UTC")
		f.changeRejects(target, "value", "occurs twice", "to", "time", "value", "1999-10-31 2:30[Europe/Berlin]")
		f.page("messages?topic=orders&from=2000-01-01+0:08[Europe/Berlin]").shows("0@8").hides("0@7")

		// A busy topic gets the offsets of the preview.
		digest := f.post(target, changeFields("to", "latest")).shows("orders-0 0 10", "Skipped up to 20 records").changeDigest()
		f.produce(&kgo.Record{Topic: "orders"})
		f.confirmChange(target, digest).hasStatus(http.StatusOK)
		committed("billing", 10, 10)

		digest = f.previewChange(target, changeFields("to", "earliest"))
		f.changeCommit("billing", "orders", 9)
		digest = f.confirmChange(target, digest).hasStatus(http.StatusConflict).shows("orders-0 9 0").changeDigest()
		deleted := kadm.Offsets{}
		deleted.AddOffset("orders", 0, 2, -1)
		_, err := adm.DeleteRecords(f.Context(), deleted)
		f.must(err)
		f.confirmChange(target, digest).hasStatus(http.StatusConflict).shows("orders-0 9 2", "orders-1 9 0")
		committed("billing", 9, 9)

		f.changeRejects(target, "value", "enter the offset", "to", "offset")
		f.changeRejects(target, "value", "invalid number", "to", "offset", "value", "-1")
		f.changeRejects(target, "value", "invalid time", "to", "time", "value", "5")
		f.changeRejects(target, "value", "takes no value", "to", "earliest", "value", "5")
		f.changeRejects(target, "topics", "has no partition 2", "topics", "orders:2")
		f.changeRejects(target, "topics", "does not exist", "topics", "missing")
		f.changeRejects(target, "topics", "want a topic", "topics", "orders:x")
		f.changeRejects("reset-offsets?id=missing", "", "no such group", "to", "latest")

		// A partition may be named as on the pages. A reset of all partitions includes those without an offset.
		f.applyChange("reset-offsets?id=part", changeFields("to", "earliest", "topics", "orders-1")).shows("Reset 1 offset")
		f.applyChange("reset-offsets?id=part", changeFields("to", "offset", "value", "5")).shows("Reset 2 offsets")
		committed("part", 5, 5)

		id := strings.NewReplacer("\xff", "", "\x00", "").Replace(changeHostile)
		r := f.applyChange(urlOf("reset-offsets", "id", id), changeFields("to", "latest", "topics", "orders")).hasStatus(http.StatusOK)
		committed(id, 11, 10)
		if strings.Contains(r.body, "<script>") || strings.Contains(f.log.String(), "\nlevel=INFO forged") {
			f.Errorf("the group's ID is not escaped:\n%s\n%s", r.body, f.log.String())
		}
	})
}
