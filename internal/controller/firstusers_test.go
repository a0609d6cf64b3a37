package controller

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/security/scram"
)

func TestRemovedFirstUserReturnsOnlyToRegainAccess(t *testing.T) {
	s := newScript(t)
	offer := FirstUsers{
		Users:      []scram.User{{Name: "admin", Mechanism: scram.SHA512}, {Name: "eve", Mechanism: scram.SHA256}},
		SuperUsers: []string{"User:admin"},
		OnlyLogins: []scram.Mechanism{scram.SHA256, scram.SHA512},
	}
	restart := func(want string) {
		t.Helper()
		added, err := s.AddFirstUsers(t.Context(), offer)
		var names []string
		for _, u := range added {
			names = append(names, u.Name)
		}
		if got := strings.Join(names, " "); got != want || err != nil {
			t.Fatalf("added %q with %v, want %q", got, err, want)
		}
	}
	remove := func(u scram.User) {
		t.Helper()
		results, err := s.AlterUsers(t.Context(), []UserChange{{Name: u.Name, Mechanism: u.Mechanism, Remove: true}})
		if err != nil || results[0].Err != nil {
			t.Fatal(err, results)
		}
	}
	restart("admin eve")
	remove(offer.Users[1])
	restart("")
	remove(offer.Users[0])
	restart("admin")

	offer.OnlyLogins = nil // clients have another way to log in
	remove(offer.Users[0])
	restart("")
	offer.Users = append(offer.Users, scram.User{Name: "new", Mechanism: scram.SHA256})
	restart("new")
}
