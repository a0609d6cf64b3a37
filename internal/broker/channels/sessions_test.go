package channels

import (
	"log/slog"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/sasl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/security/sessions"
)

// A node can get several records as one change, or only a snapshot of their result.
func TestSessionsAfterMergedChanges(t *testing.T) {
	set := func(key string) metadata.Record {
		return &metadata.UserScramCredentialRecord{Name: "alice", Mechanism: int8(scram.SHA256), StoredKey: []byte(key)}
	}
	remove := &metadata.RemoveUserScramCredentialRecord{Name: "alice", Mechanism: int8(scram.SHA256)}
	apply := func(img *metadata.Image, records ...metadata.Record) *metadata.Delta {
		_, d, err := img.Apply(records, img.Offset+int64(len(records)), 1)
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	f := func(inBatch, inSnapshot sessions.Reason, records ...metadata.Record) {
		t.Helper()
		batch := apply(apply(metadata.NewImage("c"), set("old")).After, records...)
		for d, want := range map[*metadata.Delta]sessions.Reason{batch: inBatch, metadata.Diff(batch.Before, batch.After): inSnapshot} {
			table := sessions.NewTable(time.Hour, slog.New(slog.DiscardHandler))
			open := func(img *metadata.Image) *sessions.Group {
				return table.Open(sasl.ScramKey(scram.SHA256, "alice"), func() sessions.State {
					return sasl.ScramState(imageUsers{img}.Scram(scram.SHA256, "alice"))
				})
			}
			old := open(d.Before)
			early := open(d.After) // a login can see the image before its subscribers
			reportCredentials(table, d)
			if got := old.Ended(); got != want {
				t.Errorf("batch %t: got %q, want %q", d == batch, got, want)
			}
			if early != old && early.Ended() != "" {
				t.Errorf("batch %t: a session of the new credential has ended", d == batch)
			}
			table.Close()
		}
	}
	f("", "", set("old"))
	f("", sessions.Removed, set("new"))
	f(sessions.Removed, sessions.Removed, remove)
	f(sessions.Removed, sessions.Removed, remove, set("new"))
	f(sessions.Removed, sessions.Removed, set("new"), remove, set("newer"))
	f(sessions.Removed, "", remove, set("old")) // the snapshot is the same as before, and the client has a valid password
}
