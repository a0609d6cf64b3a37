package restore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

func wantWiderAccess(t *testing.T, err error, cause string) {
	t.Helper()
	if text := fmt.Sprint(err); !strings.Contains(text, cause) || !strings.Contains(text, "--allow-wider-access") {
		t.Errorf("got %v, want a rejection with %q", err, cause)
	}
}

func TestArchiveThatLacksItsACLs(t *testing.T) {
	_, o := archiveFixture(t, func(m *archive.Manifest) {
		m.Gaps = []archive.Gap{{Code: archive.SettingsUnread, What: archive.UnreadACLs, Reason: "denied"}}
	})
	_, err := Run(t.Context(), o)
	wantWiderAccess(t, err, "could not list the ACLs")
	o.AllowWiderAccess = true
	_, err = Run(t.Context(), o)
	must(t, err)
}

func TestTierThatLacksSomeACLs(t *testing.T) {
	img, _, err := metadata.NewImage("cluster").Apply(quorum.DefaultRecords(&metadata.AccessControlEntryRecord{
		ID: uuid.UUID{1}, ResourceType: int8(acl.Topic), ResourceName: "sales.", PatternType: int8(acl.Prefixed),
		Principal: "User:analyst", Host: acl.Wildcard, Operation: int8(acl.Read), PermissionType: int8(acl.Allow),
	}), 0, 0)
	must(t, err)
	p := &plan{o: new(Options), survey: new(survey), old: new(backup.Backup), topics: map[string]*plannedTopic{}}
	p.old.Image = img
	p.topics["other"] = &plannedTopic{name: "other", id: uuid.UUID{2}}
	must(t, p.checkTierReaders())
	p.topics["sales.new"] = &plannedTopic{name: "sales.new", id: uuid.UUID{3}}
	wantWiderAccess(t, p.checkTierReaders(), "User:analyst could read topic sales.new")
	p.survey.hasUnusedBackup = true
	wantWiderAccess(t, p.checkTierReaders(), "backup cannot be used")
}
