package undelete

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func TestCommands(t *testing.T) {
	row := func(name string, prepare func(*fixture), r undeletion.Request, changes, wantErr, logged string) {
		scenario(t, name, func(f *fixture) {
			f.addDeleted("a")
			prepare(f)
			f.want(f.k.Serve(f.Context(), security.Caller{Principal: "User:alice"}, r).Error, wantErr)
			f.wantChanges(changes)
			f.want(f.logged.String(), logged)
		})
	}
	nothing := func(*fixture) {}
	responds := func(result undeletestate.Result, err error) func(*fixture) {
		return func(f *fixture) { f.responds(result, err) }
	}
	// does makes the controller change the metadata when it receives the command.
	does := func(change func(*fixture), result undeletestate.Result) func(*fixture) {
		return func(f *fixture) {
			f.respond = func(c undeletestate.Change) (undeletestate.Result, error) {
				if c.Kind != undeletestate.Sync {
					change(f)
				}
				return result, nil
			}
		}
	}
	oldController := func(f *fixture) {
		f.respond = func(undeletestate.Change) (undeletestate.Result, error) {
			return undeletestate.Result{}, rpc.ErrNoUndelete
		}
	}
	purged, undeleted := func(f *fixture) { f.apply(f.unlist("a")...) }, func(f *fixture) { f.undeleteAs("a", "b", 1) }
	timeout := errors.New("timeout")

	purge := undeletion.Request{Action: undeletion.Purge, Topic: "a", ID: idOf("a")}
	row("purge", does(purged, undeletestate.Result{}), purge, "purge:a", "", ".*deleted topic purged.*by=User:alice.*")
	row("purge again", purged, purge, "", "", "")
	row("purge of an undeleted topic", undeleted, purge, "", ".*is not deleted.*", "")
	row("purge under another name", nothing, undeletion.Request{Action: undeletion.Purge, Topic: "b", ID: idOf("a")}, "", ".*has another name", "")
	row("purge times out", responds(undeletestate.Result{}, timeout), purge, "purge:a", "timeout; the change may still take effect.*", "")
	row("purge is rejected", responds(undeletestate.Result{Error: "no"}, nil), purge, "purge:a", "no", "")
	row("purge with an old controller", oldController, purge, "", regexp.QuoteMeta(rpc.ErrNoUndelete.Error()), "")
	row("purge of nothing with an old controller", func(f *fixture) { purged(f); oldController(f) }, purge, "", "", "")

	undelete, done := undeletion.Request{Action: undeletion.Undelete, Topic: "a", ID: idOf("a"), As: "a"}, undeletestate.Result{Undeleted: new(undeletion.Undeleted)}
	dryRun := undelete
	dryRun.ValidateOnly = true
	row("undelete", does(undeleted, done), undelete, "undelete:a", "", ".*topic undeleted.*by=User:alice.*")
	row("dry run", responds(done, nil), dryRun, "undelete:a", "", "")
	row("dry run times out", responds(undeletestate.Result{}, timeout), dryRun, "undelete:a", "timeout", "")
	row("undelete of a purged topic", purged, undelete, "", "it is not among the deleted topics.*", "")
	row("a purge is faster", does(purged, undeletestate.Result{Unlisted: true}), undelete, "undelete:a", "it is not among the deleted topics.*", "")
	row("another undelete is faster", does(undeleted, undeletestate.Result{Unlisted: true}), undelete, "undelete:a", "it has just been undeleted as b", "")
	row("unknown action", nothing, undeletion.Request{Action: "later"}, "", ".*upgrade it", "")
	row("survey of a later deletion", nothing, undeletion.Request{Action: undeletion.Survey, Deletion: 99}, "", ".*lags behind.*", "")
}

func TestSurvey(t *testing.T) {
	row := func(name string, prepare func(*fixture), want string) {
		scenario(t, name, func(f *fixture) {
			f.addDeleted("a", "b")
			f.apply(&metadata.RegisterBrokerRecord{BrokerID: 2, BrokerEpoch: 22}, &metadata.RegisterBrokerRecord{BrokerID: 3, Fenced: true})
			f.peer.Logs = []undeletion.Log{{End: 9}}
			prepare(f)
			var got []string
			for _, s := range f.k.survey(f.Context(), f.img, undeletestate.TopicOf(f.img, idOf("a"))) {
				text := fmt.Sprintf("%d/%d:", s.Broker, s.BrokerEpoch)
				for _, log := range s.Logs {
					text += fmt.Sprint(log.End)
				}
				got = append(got, text)
			}
			f.want(strings.Join(slices.Sorted(slices.Values(got)), " "), want)
		})
	}
	row("active brokers", func(*fixture) {}, "1/11:1 2/22:9")
	row("a broker fails", func(f *fixture) { f.peer.Error = "busy" }, "1/11:1")
	row("a segment is gone", func(f *fixture) {
		f.must(f.disk.Remove(f.k.o.Logs.KeptLogs()[0].Path + "/00000000000000000000.log"))
	}, "1/11: 2/22:9")
}

func TestList(t *testing.T) {
	scenario(t, "sorted by name", func(f *fixture) {
		list := func() string {
			l := f.k.Serve(f.Context(), security.Caller{}, undeletion.Request{Action: undeletion.List}).Listing
			text := fmt.Sprintf("stale=%s disabled=%.8s", l.Stale, l.Disabled)
			for _, listed := range l.Topics {
				text += " " + listed.Name
			}
			return text
		}
		f.want(list(), "stale= disabled=")
		f.addDeleted("b", "a")
		f.want(list(), "stale= disabled= a b")
		f.apply(&metadata.RegisterBrokerRecord{BrokerID: 2})
		f.respond = func(undeletestate.Change) (undeletestate.Result, error) {
			return undeletestate.Result{}, errors.New("timeout")
		}
		f.want(list(), "stale=timeout disabled=broker 2 a b")
	})
}
