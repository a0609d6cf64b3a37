package tlsconf

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

// byReplacingAll is the method of Kafka 4.4, without the change of case. TestRules compares it with Kafka's results.
func byReplacingAll(r rule, dn string) string {
	if !r.whole.MatchString(dn) {
		return ""
	}
	pattern := regexp.MustCompile(r.pattern)
	name, matches := pattern.ReplaceAllString(dn, r.template), pattern.FindAllStringIndex(dn, -1)
	// Unlike Go, Java finds an empty match directly after another match.
	foundEmptyEnd := matches[len(matches)-1][0] == len(dn)
	if !foundEmptyEnd && regexp.MustCompile(`^(?s:.)(?:`+r.pattern+`)$`).MatchString(dn[len(dn)-1:]) {
		name += string(pattern.ExpandString(nil, r.template, "", nil))
	}
	return name
}

func TestUsualRulesAreUnambiguous(t *testing.T) {
	for _, text := range []string{
		`DEFAULT`,
		`RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/`,
		`RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L`,
		`RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L`,
		`RULE:^CN=((\\, *|\w)+)(,.*|$)/$1/`,
		`RULE:^CN=([^,]+)(,.*|$)/$1/`,
		`RULE:CN=([^,]*).*/$1/`,
		`RULE:.*CN=([^,]+).*/$1/L`,
		`RULE:(?i).*cn=([\pL\d.-]{1,64}),.*/$1/`,
		`RULE:CN=(.*?),.*/$1/`,
		`RULE:CN=(.*),OU=(.*)/$1@$2/`,
		`RULE:CN=([^,]+),O=corp/$1/`,
		`RULE:CN=(.*)/$1/U`,
		`RULE:(.*)/$1/L`,
		`RULE:^.*$/x/`,
		`RULE:^CN=a$|^CN=ab$/x/`,
	} {
		if err := must(parseRules(text)).checkUnambiguous(); err != nil {
			t.Error(err)
		}
	}
}

func TestAmbiguousRules(t *testing.T) {
	f := func(text, dn, before, now string) {
		t.Helper()
		list := must(parseRules("DEFAULT," + text))
		r := list[1]
		if old, got := byReplacingAll(r, dn), r.expand(dn); old != before || got != now {
			t.Errorf("%s: got %q and %q, want %q and %q", text, old, got, before, now)
		}
		rewritten := r.spelledWith(anchored(r.pattern))
		contains(t, list.checkUnambiguous(), "Write `"+rewritten+"`")
		contains(t, must(parseRules(rewritten)).checkUnambiguous(), ok)
		if got := mapped(rewritten, dn); got != now {
			t.Errorf("%s: got %q, want %q", rewritten, got, now)
		}
	}
	f(`RULE:CN=(.*?),OU=(.*?)/$1/`, "CN=ad,OU=min", "admin", "ad")
	f(`RULE:^CN=(.*?),O=corp/$1/`, "CN=a,O=corps,O=corp", "as,O=corp", "a,O=corps")
	f(`RULE:CN=(\w+),O=a|CN=(\w+),O=a,C=US/$2/`, "CN=bob,O=a,C=US", ",C=US", "bob")
	f(`RULE:^CN=a|CN=ab$/x/`, "CN=ab", "xb", "x")
	f(`RULE:(?m)^CN=([^,]*?)$/<$1>/`, "CN=a\nb", "<a>\nb", "<a\nb>")
	f(`RULE:(.*)/$1@EXAMPLE/`, "CN=bob", "CN=bob@EXAMPLE@EXAMPLE", "CN=bob@EXAMPLE")
	f(`RULE:.*$/x\/y/`, "CN=bob", "x/yx/y", "x/y")
	contains(t, must(parseRules(`RULE:CN=(\w+?)/$1/`)).checkUnambiguous(), `RULE:^(?:CN=(\\w+?))$/$1/`)
}

// A pattern with too many states counts as ambiguous, and its rewritten form does not.
func TestCostlyPattern(t *testing.T) {
	const pattern = `[ab]*a[ab]{30}c`
	if !canStopEarly(pattern) || canStopEarly(anchored(pattern)) {
		t.Error("got another result")
	}
}

// checkAgreement checks that a rule gives the same name as its anchored form, and as Kafka 4.4 unless it is rejected.
func checkAgreement(t *testing.T, pattern, replacement string, subjects ...string) (isAmbiguous bool) {
	r, err := newRule(pattern, replacement, "")
	if err != nil {
		return true
	}
	rewritten, err := newRule(anchored(pattern), replacement, "")
	if err != nil {
		return true // the nesting is at its limit
	}
	if cause := rewritten.ambiguity(); cause != "" {
		t.Fatalf("%q is rejected: %s", rewritten.pattern, cause)
	}
	isAmbiguous = r.ambiguity() != ""
	for _, dn := range subjects {
		name := r.expand(dn)
		if want := rewritten.expand(dn); name != want {
			t.Fatalf("%q, %q: got %q, but %q between anchors", pattern, dn, name, want)
		}
		if !isAmbiguous && name != byReplacingAll(r, dn) {
			t.Fatalf("%q/%q is accepted, but %q is %q now and %q in Kafka 4.4", pattern, replacement, dn, name, byReplacingAll(r, dn))
		}
	}
	return isAmbiguous
}

func randomPattern(random *rand.Rand, depth int) string {
	pick := func(list ...string) string { return list[random.IntN(len(list))] }
	var pattern strings.Builder
	for range 1 + random.IntN(3) {
		switch n := random.IntN(10); {
		case n == 0:
			pattern.WriteString(pick("^", "$", `\b`, `\B`, "(?m:$)", "(?m:^)", "|"))
			continue
		case n < 4 && depth > 0:
			pattern.WriteString("(" + randomPattern(random, depth-1) + pick("", "|"+randomPattern(random, depth-1)) + ")")
		default:
			pattern.WriteString(pick("a", "b", ",", ".", ".", "[^,]", `\w`, "(?i:A)", "(?s:.)"))
		}
		pattern.WriteString(pick("", "", "*", "*?", "+", "+?", "?", "??", "{1,2}"))
	}
	return pattern.String()
}

func TestAcceptedRulesAgreeOnAllShortSubjects(t *testing.T) {
	subjects := []string{""}
	for i := 0; len(subjects[i]) < 4; i++ {
		for _, c := range "ab,\n" {
			subjects = append(subjects, subjects[i]+string(c))
		}
	}
	random, accepted := rand.New(rand.NewPCG(1, 2)), 0
	const count = 1000
	for i := range count {
		if !checkAgreement(t, randomPattern(random, 2), []string{"$1", "<$1|$2>"}[i%2], subjects...) {
			accepted++
		}
	}
	if accepted < count/5 || accepted > count*4/5 {
		t.Errorf("%d of %d rules were accepted, so the test says little", accepted, count)
	}
}

func FuzzAgreement(f *testing.F) {
	f.Add(`CN=(.*?),OU=(.*?)`, "$1", "CN=ad,OU=min")
	f.Add(`CN=([^,]*).*`, "$1", duke)
	f.Add(`(a*|b)*?\b`, "<$1>", "aab")
	f.Add(`(?i)(k|,)+[^é]?`, "$1", "kK,")
	f.Fuzz(func(t *testing.T, pattern, replacement, dn string) {
		checkAgreement(t, pattern, replacement, dn)
	})
}

func TestListenerFindsAmbiguousRule(t *testing.T) {
	ca, _ := twoCAs()
	const ambiguous, rewritten = "ssl.principal.mapping.rules=RULE:CN=(.*?),OU=(.*?)/$1/L", "`RULE:^(?:CN=(.*?),OU=(.*?))$/$1/L`"
	stores := keys(ca, "b") + "\n" + trust(ca)
	for _, mode := range []string{"required", "requested"} {
		contains(t, must(load(Options{}, stores, ambiguous, "ssl.client.auth="+mode)).AmbiguousRule(), rewritten)
	}
	running := must(load(Options{}, stores, "ssl.client.auth=required"))
	changed := listener(stores, "ssl.client.auth=required", "listener.name.in."+ambiguous)
	_, err := running.Reload(changed)
	contains(t, err, "as before")
	contains(t, must(running.Replace(changed)).AmbiguousRule(), rewritten)
	contains(t, must(load(Options{}, stores, ambiguous)).AmbiguousRule(), ok)
	if warnings := must(load(Options{}, stores, ambiguous)).Warnings(); len(warnings) != 1 || !strings.Contains(warnings[0], rewritten) {
		t.Errorf("got %q without client certificates, want one warning", warnings)
	}
}

func TestSubjectsDoNotShareAName(t *testing.T) {
	f := func(text, dn, want string) {
		t.Helper()
		if got := mapped(text, dn); got != want {
			t.Errorf("%s, %s: got %q, want %q", text, dn, got, want)
		}
	}
	f(`RULE:^CN=([a-z]*).*$/$1/,DEFAULT`, "CN=_svc", "CN=_svc")
	f(`RULE:^CN=([a-z]*).*$/$1/`, "CN=_svc", "(none)")
	f(`RULE:^CN=(.*)$/$1/U,DEFAULT`, "CN=anonymous", "(none)")
	f(`RULE:^CN=(.*)$/$1/L,DEFAULT`, "CN=admİn", "(none)")
	f(`RULE:^.*$/ANONYMOUS/`, "CN=guest", "ANONYMOUS")
}
