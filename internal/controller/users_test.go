package controller

import (
	"encoding/base64"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestAlterUsers(t *testing.T) {
	s := newScript(t)
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==") // RFC 7677
	salted, _ := scram.SHA256.Salt(security.Hide("pencil"), salt, 4096)
	set := func(name string, m scram.Mechanism, iterations int) UserChange {
		salted := salted
		if m == scram.SHA512 {
			salted = make([]byte, 64)
		}
		return UserChange{Name: name, Mechanism: m, Iterations: iterations, Salt: salt, SaltedPassword: security.Hide(string(salted))}
	}
	remove := func(name string, m scram.Mechanism) UserChange {
		return UserChange{Name: name, Mechanism: m, Remove: true}
	}
	f := func(want []Kind, stored int, changes ...UserChange) {
		t.Helper()
		users, err := s.AlterUsers(t.Context(), changes)
		var got []Kind
		for _, u := range users {
			got = append(got, KindOf(u.Err))
		}
		if n := len(slices.Collect(s.q.Image().ScramCredentials())); err != nil || !slices.Equal(got, want) || n != stored {
			t.Errorf("got %q, %v and %d credentials", got, err, n)
		}
	}
	f([]Kind{"", DuplicateResource, ""}, 2, set("user", 1, 4096), set("b", 1, 4096), set("b", 2, 4096), set("c", 2, 16384))
	f(slices.Repeat([]Kind{UnacceptableCredential}, 5), 2,
		set("", 1, 4096), set("a", 1, 4095), set("b", 1, 16385), set(strings.Repeat("c", 1<<15), 1, 4096), UserChange{Name: "d", Mechanism: 1, Iterations: 4096})
	f([]Kind{UnsupportedSASLMechanism, ResourceNotFound, DuplicateResource}, 2, set("a", 3, 4096), remove("c", 1), set("c", 1, 4096), remove("user", 1), set("user", 1, 4096))
	ofOtherMechanism, longSalt := set("user", 1, 4096), set("c", 2, 4096)
	ofOtherMechanism.Mechanism, longSalt.Salt = scram.SHA512, make([]byte, 1025)
	f([]Kind{UnacceptableCredential, UnacceptableCredential}, 2, ofOtherMechanism, longSalt)
	f([]Kind{"", ""}, 2, remove("c", 2), set("d", 2, 4096)) // replaces the last user of a mechanism (KAFKA-20774)
	f([]Kind{""}, 1, remove("d", 2))
	if got := s.q.Image().Scram(metadata.ScramKey{User: "user", Mechanism: 1}); base64.StdEncoding.EncodeToString(got.StoredKey) != "WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=" {
		t.Errorf("got %v", got)
	}
	mustCommit(t, s.Controller, &metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: metadata.Level3_5IV2 - 1})
	f([]Kind{UnsupportedVersion}, 1, set("a", 1, 4096))
}

func mustCommit(t *testing.T, c *Controller, records ...metadata.Record) {
	t.Helper()
	if err := c.change(t.Context(), func(*metadata.Image) ([]metadata.Record, error) { return records, nil }); err != nil {
		t.Fatal(err)
	}
}

func TestTokens(t *testing.T) {
	now, key := int64(1000), security.Hide("key")
	c := New(Options{Quorum: openQuorum(t), Now: func() time.Time { return time.UnixMilli(now) }, Rules: Rules{Tokens: TokenRules{Key: key, LifetimeMaxMs: 500, ExpiryMs: 100}}})
	defer c.Close()
	var token *Token
	create := func(lifetimeMs, expiry, end int64) {
		t.Helper()
		var err error
		token, err = c.CreateToken(t.Context(), Token{Owner: "owner", Requester: "requester", Renewers: []string{"renewer"}}, lifetimeMs)
		if err != nil || token.IssueTimestamp != now || token.ExpirationTimestamp != expiry || token.MaxTimestamp != end || len(token.TokenID) != 22 {
			t.Fatalf("got %+v, %v", token, err)
		}
	}
	const renew, expire = true, false
	f := func(by security.Principal, how bool, periodMs, expiry int64, want Kind) {
		t.Helper()
		got, err := c.ChangeToken(t.Context(), TokenChange{HMAC: scram.TokenHMAC(key, token.TokenID), By: by, Renew: how, PeriodMs: periodMs})
		if KindOf(err) != want || want == "" && got.ExpirationTimestamp != expiry {
			t.Errorf("got %+v, %v", got, err)
		}
	}
	create(50, 1050, 1050)
	create(-1, 1100, 1500)
	create(math.MaxInt64, 1100, 1500)
	now = 1100
	f("requester", renew, -1, 0, TokenOwnerMismatch)
	f("owner", renew, -1, 1200, "")
	f("renewer", renew, 10, 1110, "")
	f("renewer", renew, 300, 1200, "")
	f("renewer", expire, math.MaxInt64, 1500, "")
	now = 1450
	f("owner", renew, 0, 1500, "")
	f("owner", expire, 0, 1450, "")
	now++
	f("other", renew, 1, 0, TokenExpired)
	f("other", expire, 1, 0, TokenOwnerMismatch)
	f("other", expire, -1, 0, TokenOwnerMismatch)
	f("owner", expire, 1, 0, TokenExpired)
	f("owner", expire, -1, 1451, "")
	f("owner", renew, 1, 0, TokenNotFound)
	if _, err := c.CreateToken(t.Context(), Token{Renewers: slices.Repeat([]string{"User:"}, 7000)}, 0); KindOf(err) != InvalidRequest {
		t.Errorf("7000 renewers: got %v", err)
	}
	mustCommit(t, c, &metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: metadata.Level3_6IV2 - 1})
	f("owner", renew, 1, 0, UnsupportedVersion)
}

func TestTokensOfOneRequesterAreLimited(t *testing.T) {
	c := New(Options{Quorum: openQuorum(t), Rules: Rules{Tokens: TokenRules{Key: security.Hide("key")}}})
	defer c.Close()
	long := []string{strings.Repeat("x", 32_000)}
	var records []metadata.Record
	for i := range 128 {
		records = append(records, &Token{TokenID: strconv.Itoa(i), Requester: "greedy", Renewers: long})
	}
	mustCommit(t, c, records...)
	f := func(requester string, want Kind) {
		t.Helper()
		if _, err := c.CreateToken(t.Context(), Token{Owner: "owner", Requester: requester, Renewers: long}, 0); KindOf(err) != want {
			t.Errorf("%s: got %v, want %q", requester, err, want)
		}
	}
	f("greedy", "")
	f("greedy", PolicyViolation)
	f("other", "")
	mustCommit(t, c, &metadata.RemoveDelegationTokenRecord{TokenID: "0"})
	f("greedy", "")
}

// Computing an HMAC allocates, so the allocations show how many are computed.
func TestUnknownHMACIsCheap(t *testing.T) {
	c := New(Options{Quorum: openQuorum(t), Rules: Rules{Tokens: TokenRules{Key: security.Hide("key")}}})
	defer c.Close()
	var tokens, removals []metadata.Record
	for i := range 2000 {
		tokens, removals = append(tokens, &Token{TokenID: strconv.Itoa(i)}), append(removals, &metadata.RemoveDelegationTokenRecord{TokenID: strconv.Itoa(i)})
	}
	guess := func(before ...metadata.Record) {
		mustCommit(t, c, before...)
		if _, err := c.ChangeToken(t.Context(), TokenChange{HMAC: []byte("guess")}); KindOf(err) != TokenNotFound {
			t.Errorf("got %v", err)
		}
	}
	guess(tokens...)
	if got := testing.AllocsPerRun(10, func() { guess(tokens[0]) }); got > 2000 {
		t.Errorf("got %v allocations among 2000 tokens", got)
	}
	guess(removals...)
	if len(c.tokens.ids)+len(c.tokens.known) > 0 {
		t.Errorf("%d tokens are remembered", len(c.tokens.ids))
	}
}

// A single-node cluster also sweeps tokens, even more than one batch of them.
func TestSweepTokens(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := openQuorum(t)
		c := New(Options{Quorum: q, Rules: Rules{Tokens: TokenRules{Key: security.Hide("key"), SweepInterval: time.Minute}}})
		defer c.Close()
		records := []metadata.Record{&Token{TokenID: "lasts", ExpirationTimestamp: math.MaxInt64, MaxTimestamp: math.MaxInt64}}
		for i := range 2*sweptMax + 1 {
			records = append(records, &Token{TokenID: strconv.Itoa(i), MaxTimestamp: math.MaxInt64})
		}
		mustCommit(t, c, records...)
		time.Sleep(time.Minute + time.Second)
		if left := slices.Collect(q.Image().DelegationTokens()); len(left) != 1 || left[0].TokenID != "lasts" {
			t.Errorf("%d tokens are left", len(left))
		}
	})
}
