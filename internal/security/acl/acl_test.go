package acl

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/support/loglevel"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// hosts maps each ACL host in the tests to the addresses that it matches.
var hosts = map[string][]string{
	"*": addresses, "10.0.0.1": {"10.0.0.1"}, "10.9.9.9/8": {"10.0.0.1", "10.1.0.1"}, "::ffff:10.1.0.1": {"10.1.0.1"},
	"0:0:0:0:0:0:0:1": {"::1"}, "fe80::/10": {"fe80::1%eth0"}, "localhost": nil,
	"010.000.000.001": {"10.0.0.1"}, "010.001.0.0/016": {"10.1.0.1"}, "::ffff:10.01.0.1": {"10.1.0.1"}, "10.0.0.0100": nil,
}

var (
	addresses = []string{"10.0.0.1", "10.1.0.1", "::1", "fe80::1%eth0"}
	names     = []string{"a", "ab", "abc", "b", "*", "*a"}
)

// naive is the reference model: it applies the rules in the package comment to a plain list of ACLs.
func naive(list []Binding, c *security.Caller, a Action, everyone bool) bool {
	allowed, guarded := false, false
	for _, b := range list {
		if b.Type != a.Type || !b.Covers(a.Name) {
			continue
		}
		guarded = true
		if b.Principal != c.Principal && b.Principal != "User:*" || !slices.Contains(hosts[b.Host], c.Addr.String()) {
			continue
		}
		named := b.Operation == a.Operation || b.Operation == All
		if b.Permission == Deny && named {
			return false
		}
		implied := slices.Contains(map[Operation][]Operation{Describe: {Read, Write, Delete, Alter}, DescribeConfigs: {AlterConfigs}}[a.Operation], b.Operation)
		allowed = allowed || b.Permission == Allow && (named || implied)
	}
	return allowed || everyone && !guarded
}

func newLoaded(o Options) *Authorizer {
	o.Loaded, o.Logger = func() bool { return true }, cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return New(o)
}

// After any sequence of updates, the index agrees with the reference model, and earlier snapshots of the index keep
// their results (CVE-2024-27309).
func TestIndexIsTheList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rng, everyone := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)), rapid.Bool().Draw(t, "everyone")
		pick := func(of ...string) string { return of[rng.IntN(len(of))] }
		z, c, memo := newLoaded(Options{AllowEveryone: everyone}), &security.Caller{Principal: "User:p", Addr: netip.MustParseAddr(pick(addresses...))}, new(Memo)
		var list []Binding
		for range 500 {
			var removed, added []Binding
			for len(list) > rng.IntN(60) {
				i := rng.IntN(len(list))
				removed = append(removed, list[i])
				list = slices.Delete(list, i, i+1)
			}
			for range rng.IntN(3) {
				added = append(added, Binding{
					Pattern{Topic + ResourceType(rng.IntN(2)), Literal + PatternType(rng.IntN(2)), pick(names...)}, security.Principal(pick("User:p", "User:*", "Group:p")),
					pick("*", pick(slices.Sorted(maps.Keys(hosts))...)), All + Operation(rng.IntN(10)), min(Allow, Deny+Permission(rng.IntN(3))),
				})
			}
			a, old := Action{Read + Operation(rng.IntN(9)), Topic, pick(names...)}, z.index.Load()
			before, _ := old.Find(c, a), z.Authorize(c, a, "", memo)
			z.Update(removed, added)
			list = append(list, added...)
			if got := z.Authorize(c, a, "", memo); got != naive(list, c, a, everyone) || old.Find(c, a) != before {
				t.Fatalf("%v from %v: got %t under %v", a, c.Addr, got, list)
			}
			some := slices.ContainsFunc(names, func(n string) bool {
				return naive(list, c, Action{Write, Topic, n}, false) || naive(list, c, Action{Write, Topic, n + "x"}, false)
			})
			if got := z.AllowsSome(c, Write, Topic); got != (some || naive(list, c, Action{Write, Topic, "x"}, everyone)) {
				t.Fatalf("writing any topic from %v: got %t under %v", c.Addr, got, list)
			}
		}
	})
}

func TestBeforeTheACLsAreLoaded(t *testing.T) {
	z := New(Options{SuperUsers: []security.Principal{"User:root"}, AllowEveryone: true, Loaded: func() bool { return false }})
	for principal, want := range map[security.Principal]bool{"User:root": true, "User:p": false, "Group:root": false} {
		if got := z.AllowsSome(&security.Caller{Principal: principal}, Write, Topic); got != want {
			t.Errorf("%s: got %t", principal, got)
		}
	}
}

func TestAudit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		z := newLoaded(Options{Logger: slog.New(slog.NewTextHandler(&out, nil))})
		for i := range 1001 {
			time.Sleep(time.Duration(i/1000) * time.Second)
			z.Authorize(&security.Caller{Principal: "User:a\r\nb"}, Action{Read, Topic, "\x1b[2J"}, "Fetch", new(Memo))
		}
		if text := out.String(); strings.Count(text, "\n") != 11 || strings.ContainsAny(text, "\r\x1b") || !strings.HasSuffix(text, "rule=DefaultDeny not_logged_before=990\n") {
			t.Errorf("got %s", text)
		}
	})
}

// A connection whose operations are cached appears in the log as soon as the level is DEBUG.
func TestAuditOfConnectedClient(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		var level slog.LevelVar
		var memo Memo
		z := newLoaded(Options{AllowEveryone: true, Logger: slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: &level}))})
		z.Update(nil, []Binding{{Pattern{Topic, Literal, "closed"}, "User:p", "*", Write, Deny}})
		c := &security.Caller{Principal: "User:p"}
		f := func(wantAllowed int, wantNewBasis bool) {
			t.Helper()
			out.Reset()
			for range 2 {
				for _, name := range []string{"open", "closed"} {
					z.Authorize(c, Action{Write, Topic, name}, "Produce", &memo)
					z.AuthorizeOptional(c, Action{Write, Topic, name}, "Produce")
				}
			}
			if text := out.String(); strings.Count(text, "msg=allowed") != wantAllowed || strings.Count(text, "msg=denied") != 2 {
				t.Errorf("got %s, want %d allowed and 2 denied operations", text, wantAllowed)
			}
			basis := z.Basis(c)
			time.Sleep(auditRound)
			if got := z.Basis(c) != basis; got != wantNewBasis {
				t.Errorf("the Basis has changed: got %t, want %t", got, wantNewBasis)
			}
		}
		f(0, false)
		level.Set(slog.LevelDebug)
		f(4, true)
		level.Set(slog.LevelInfo)
		f(0, false)
	})
}

func TestFilter(t *testing.T) {
	f := func(kind PatternType, name *string, want string) {
		t.Helper()
		got, filter := "", Filter{Type: Any, Kind: kind, Name: name, Operation: Any, Permission: Any}
		for i, p := range []Pattern{{Topic, Literal, "ab"}, {Topic, Prefixed, "ab"}, {Topic, Prefixed, "a"}, {Topic, Literal, "*"}, {Topic, Prefixed, "*"}} {
			if filter.Selects(&Binding{Pattern: p}) {
				got += fmt.Sprint(i)
			}
		}
		if got != want {
			t.Errorf("%v: got %s, want %s", kind, got, want)
		}
	}
	f(Literal, new("ab"), "0")
	f(Any, new("ab"), "01")
	f(Match, new("ab"), "0123")
	f(Match, nil, "01234")
	f(Prefixed, nil, "124")
	f(9, nil, "")
}

// The benchmark uses 10,000 ACLs for 100 principals and 1,000 topics. A tenth of the ACLs are prefixed.
func BenchmarkAuthorize(b *testing.B) {
	logger := loglevel.Wrap(slog.New(slog.NewTextHandler(io.Discard, nil))) // as in a node
	z, list := newLoaded(Options{SuperUsers: []security.Principal{"User:root"}, Logger: logger}), []Binding{}
	for i := range 10_000 {
		list = append(list, Binding{Pattern{Topic, Literal + PatternType(i/9000), fmt.Sprintf("topic-%04d", i%1000)}, security.User(fmt.Sprint("user-", i/100)), "*", Write, Allow})
	}
	z.Update(nil, list)
	var callers [100]security.Caller
	var memos [100]Memo // one per connection
	for i := range callers {
		callers[i].Principal = list[100*i].Principal
	}
	for name, mask := range map[string]uint{"cold": 8191, "remembered": 0} {
		b.Run(name, func(b *testing.B) {
			for i := range uint(b.N) {
				if i &= mask; !z.Authorize(&callers[i/100], Action{Write, Topic, list[i].Name}, "", &memos[i/100]) {
					b.Fatal("denied")
				}
			}
		})
	}
	b.Run("a map, for comparison", func(b *testing.B) {
		byName := maps.Collect(z.index.Load().types[Topic].literal.all)
		for i := range uint(b.N) {
			if byName[list[i&8191].Name] == nil {
				b.Fatal("not found")
			}
		}
	})
	b.Run("one more", func(b *testing.B) {
		for b.Loop() {
			z.index.Load().With(nil, list[:1])
		}
	})
}
