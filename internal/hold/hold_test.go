package hold

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

func TestEachProblemWithEachAction(t *testing.T) {
	f := func(code problem.Code, want string) {
		t.Helper()
		g, got := Gate(func(c problem.Code, topic string) bool { return c == code && topic == "held" }), ""
		for _, a := range []Action{Expire, Compact, AdoptLogStart, DeleteRemote, RemoveCopy, Purge, ReplaceBackup, IssueIDs} {
			got += map[bool]string{true: "x", false: "."}[g.Stops(a, "held")]
			if g.Stops(a, "other") {
				t.Errorf("%s stops %v in another topic", code, a)
			}
		}
		if got != want {
			t.Errorf("%s stops %s, want %s", code, got, want)
		}
	}
	f(problem.ReadOnly, "xx..xx..")
	f(problem.MetadataStale, "...xx...")
	f(problem.MetadataWentBack, "xxxxxxxx")
	f(problem.RetentionWentBack, "xxxxxxx.")
	f(problem.StateUnreadable, ".....x.x")
	f(problem.VotersLostMetadata, ".......x")
	f(problem.TierFrozen, ".......x")
	f(problem.RecordsSetAside, "........")
}

func TestPermitCoversOnlyItsAction(t *testing.T) {
	p := Gate(nil).Permit(Expire, "t")
	if p.Check(Expire) != nil || p.Check(Compact) != ErrHeld || p.Check(Expire|Compact) != ErrHeld || new(Permit).Check(Expire) != ErrHeld {
		t.Error("a permit must cover exactly the action for which it was granted")
	}
}

func TestServeAcceptsOnlyNamedHolds(t *testing.T) {
	var accepted []string
	var output strings.Builder
	with := func(id string, err error) Hold {
		return Hold{ID: id, Accept: func(context.Context) error { accepted = append(accepted, id); return err }}
	}
	holds, logger := []Hold{with("a", nil), with("b", nil), with("c", errors.New("busy")), {ID: "d", Remedy: "recover"}}, slog.New(slog.NewTextHandler(&output, nil))
	if r := Serve(t.Context(), Request{}, holds, logger); len(r.Holds) != 4 || accepted != nil {
		t.Fatalf("the list has %d holds, and has accepted %v", len(r.Holds), accepted)
	}
	r := Serve(t.Context(), Request{Accept: []string{"ended", "d", "c", "a"}}, holds, logger)
	if got := fmt.Sprint(accepted, r.Failed, strings.Count(output.String(), "hold=")); got != "[a c] map[c:busy d:recover] 1" {
		t.Errorf("got the attempts, failures and messages %s", got)
	}
}
