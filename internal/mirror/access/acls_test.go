package access

import (
	"fmt"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

func TestRestrictionsComeFirst(t *testing.T) {
	binding := func(permission acl.Permission, name string) acl.Binding {
		return acl.Binding{Type: acl.Topic, Kind: acl.Literal, Name: name, Principal: "User:a", Host: "*", Operation: acl.Read, Permission: permission}
	}
	record := func(mirror string, b acl.Binding) metadata.Record {
		return &metadata.AccessControlEntryRecord{
			ID: (&mirrorstate.Mirror{SourceClusterID: mirror}).ACLID(b), ResourceType: int8(b.Type), ResourceName: b.Name, PatternType: int8(b.Kind),
			Principal: string(b.Principal), Host: b.Host, Operation: int8(b.Operation), PermissionType: int8(b.Permission),
		}
	}
	records := []metadata.Record{record("m", binding(acl.Deny, "a")), record("m", binding(acl.Allow, "c")), record("other", binding(acl.Allow, "e"))}
	img, _, err := new(metadata.Image).Apply(records, 3, 1)
	if err != nil {
		t.Fatal(err)
	}
	var got string
	for _, c := range aclChanges(img, &mirrorstate.Mirror{SourceClusterID: "m"}, []acl.Binding{binding(acl.Allow, "b"), binding(acl.Deny, "d")}) {
		got += fmt.Sprintf("%v %s %v; ", c.Permission, c.Name, c.Remove)
	}
	if want := "Deny d false; Allow c true; Allow b false; Deny a true; "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
