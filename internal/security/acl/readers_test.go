package acl

import (
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// readerHosts has nested blocks, and blocks that together fill a larger one. readerAddresses has an address of each
// region that they form.
var (
	readerHosts = []string{
		"*", "*", "*", "10.0.0.1", "10.0.0.0/8", "10.0.0.0/9", "10.200.0.0/9", "0.0.0.0/0", "::ffff:10.0.0.1", "::/0", "::1",
		"255.255.255.255", "localhost",
	}
	readerAddresses = []string{"9.1.1.1", "10.0.0.1", "10.3.3.3", "10.129.0.7", "255.255.255.255", "::1", "fe80::1%eth0"}
	readerUsers     = []security.Principal{"User:a", "User:b", "Group:a"}
)

// A testCluster has the rules for a real Authorizer.
type testCluster struct {
	settings Settings
	acls     []Binding
}

func drawCluster(t *rapid.T) testCluster {
	binding := rapid.Custom(func(t *rapid.T) Binding {
		return Binding{
			Type:       rapid.SampledFrom([]ResourceType{Topic, Topic, Topic, Group}).Draw(t, "type"),
			Kind:       rapid.SampledFrom([]PatternType{Literal, Prefixed}).Draw(t, "kind"),
			Name:       rapid.SampledFrom([]string{"*", "a", "ab", "abc"}).Draw(t, "name"),
			Principal:  rapid.SampledFrom(append([]security.Principal{WildcardPrincipal}, readerUsers...)).Draw(t, "principal"),
			Host:       rapid.SampledFrom(readerHosts).Draw(t, "host"),
			Operation:  rapid.SampledFrom([]Operation{Read, All, Read, Write, Describe}).Draw(t, "operation"),
			Permission: rapid.SampledFrom([]Permission{Allow, Allow, Deny}).Draw(t, "permission"),
		}
	})
	return testCluster{
		acls: rapid.SliceOfNDistinct(binding, 0, 14, rapid.ID).Draw(t, "acls"),
		settings: Settings{
			Enforced:      rapid.IntRange(0, 9).Draw(t, "authorizer") < 9,
			AllowEveryone: rapid.Bool().Draw(t, "everyone"),
			SuperUsers:    rapid.SliceOfN(rapid.SampledFrom(readerUsers), 0, 1).Draw(t, "super"),
		},
	}
}

func (c testCluster) authorizer(more ...Binding) *Authorizer {
	if !c.settings.Enforced {
		return nil
	}
	z := New(Options{
		SuperUsers: c.settings.SuperUsers, AllowEveryone: c.settings.AllowEveryone,
		Logger: slog.New(slog.DiscardHandler), Loaded: func() bool { return true },
	})
	z.Update(nil, slices.Concat(c.acls, more))
	return z
}

// eachClient calls f for a client of each kind, including a principal that no ACL names.
func eachClient(f func(c *security.Caller)) {
	for _, p := range append([]security.Principal{"User:unnamed"}, readerUsers...) {
		for _, addr := range readerAddresses {
			f(&security.Caller{Principal: p, Addr: netip.MustParseAddr(addr)})
		}
	}
}

func TestWidensAgreesWithTheAuthorizer(t *testing.T) {
	for range 20 { // of rapid's 100 cases
		rapid.Check(t, checkWidens)
	}
}

func checkWidens(t *rapid.T) {
	from := drawCluster(t)
	to := from
	if rapid.Bool().Draw(t, "another cluster") {
		to = drawCluster(t)
	}
	topics := rapid.SampledFrom([]string{"a", "ab", "abc", "b"})
	readOriginal, readCopy := Action{Read, Topic, topics.Draw(t, "original")}, Action{Read, Topic, topics.Draw(t, "copy")}
	before, after := from.authorizer(), to.authorizer()
	w := Widens(before.Policy().Of(readOriginal.Name), after.Policy().Of(readCopy.Name))
	if w == nil {
		w = new(Widening)
	}
	fixed := to.authorizer(w.Fix...)
	gains, deniesReaders := map[security.Principal]bool{}, false
	eachClient(func(c *security.Caller) {
		if after != nil && after.IsSuper(c) {
			return
		}
		could, can, canAfterFix := before.Allows(c, readOriginal), after.Allows(c, readCopy), fixed.Allows(c, readCopy)
		if can && !could {
			gains[c.Principal] = true
		}
		if after != nil && canAfterFix && !could {
			t.Fatalf("%v still gains after %v", c, w.Fix)
		}
		isSuperBefore := before != nil && before.IsSuper(c)
		deniesReaders = deniesReaders || could && can && !canAfterFix && !isSuperBefore
	})
	othersGain := slices.Contains(w.Readers, WildcardPrincipal)
	if othersGain != gains["User:unnamed"] {
		t.Fatalf("got the readers %v, want %v", w.Readers, gains)
	}
	for _, p := range readerUsers {
		listed := slices.Contains(w.Readers, p)
		if listed && !gains[p] || gains[p] && !listed && !othersGain {
			t.Fatalf("got the readers %v, want %v", w.Readers, gains)
		}
	}
	if deniesReaders && !w.FixDeniesReaders {
		t.Fatalf("%v denies a reader of both topics, without saying so", w.Fix)
	}
}

// policyOf parses ACLs such as "Allow alice Read t* 10.0.0.0/8", and the word "everyone".
func policyOf(lines ...string) Policy {
	p := Policy{Enforced: true}
	var list []Binding
	for _, line := range lines {
		if line == "everyone" {
			p.AllowEveryone = true
			continue
		}
		f := append(strings.Fields(line), Wildcard)
		b := Binding{Pattern: Pattern{Topic, Literal, f[3]}, Principal: security.User(f[1]), Host: f[4]}
		if prefix, ok := strings.CutSuffix(b.Name, Wildcard); ok && prefix != "" {
			b.Kind, b.Name = Prefixed, prefix
		}
		b.Permission, _ = Parse[Permission](f[0])
		b.Operation, _ = Parse[Operation](f[2])
		list = append(list, b)
	}
	p.ACLs = IndexOf(list)
	return p
}

func TestWideningNamesTheReadersAndTheRemedy(t *testing.T) {
	f := func(original Access, copied Policy, readers, remedy string) {
		t.Helper()
		w := Widens(original, copied.Of("t.r"))
		if w == nil || !strings.Contains(w.Cause(), readers) || !strings.HasSuffix(w.Error(), remedy) {
			t.Errorf("got %v, want %q and %q", w, readers, remedy)
		}
	}
	renamed := func(readers, remedy string, lines ...string) {
		t.Helper()
		f(policyOf(lines...).Of("t"), policyOf(lines...), readers, remedy)
	}
	renamed("the original t does not allow: User:a", "--allow-wider-access; otherwise run: gregor acls add '*' read topic:t.r --deny",
		"Allow a Read *", "Deny * All t")
	renamed("User:a, User:o'b", `run: gregor acls add a read topic:t.r --host 10.0.0.0/8 --deny && gregor acls add 'o'\''b' read topic:t.r --deny`,
		"Allow a Read *", "Deny a Read t 10.0.0.0/8", "Allow o'b All t.*")
	renamed("User:*", "run: gregor acls add a read topic:t.r", "everyone", "Allow a Read t")
	renamed("User:*", "also to some readers of the original, with: gregor acls add '*' read topic:t.r --deny", "Allow a Read t", "Allow * Read t.*")
	f(policyOf().Of("t"), Policy{}, "every client", "set authorizer.class.name on this cluster, which has no authorizer")
	f(UnknownPolicy("of a reason").Of("t"), policyOf("Allow a Read *"), "unknown, because of a reason", "run: gregor acls add a read topic:t.r --deny")
}

func TestReadersOfADeletedTopic(t *testing.T) {
	f := func(former, current Policy, as string, want ...security.Principal) {
		t.Helper()
		var got []security.Principal
		if w := Widens(current.OfDeleted(former.Of("t")), current.Of(as)); w != nil {
			got = w.Readers
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	f(policyOf("Allow a Read *", "Deny a Read t"), policyOf("Allow a Read *"), "t", "User:a")
	f(policyOf("Allow a Read t"), policyOf("Allow b Read t"), "t", "User:b")
	f(policyOf("Allow a Read t"), policyOf("Allow a Read u"), "u")
	f(policyOf(), policyOf("Allow a Read *"), "t")
	f(policyOf("Allow a Read *"), policyOf("Allow a Read *", "Deny a Read t"), "u", "User:a")
	f(policyOf("everyone", "Allow a Write t"), policyOf("everyone"), "t", WildcardPrincipal)
	f(policyOf("everyone"), policyOf("everyone", "Allow a Read t", "Deny b Read t"), "t")
	f(Policy{}, policyOf("Allow a Read *", "Deny a Read t"), "u", "User:a")
	f(policyOf("Allow a Read t"), Policy{}, "t", WildcardPrincipal)
	f(UnknownPolicy("reason"), policyOf("Allow a Read *"), "t", "User:a")
}
