package features

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

const readsAll, deniedT = "Allow analyst Read Topic *", "Deny analyst All Topic t"

func withDeniedTopic(t *testing.T, test func(s *harness.Site)) {
	withFeatures(t, 1, harness.WithSuperUser, func(s *harness.Site) {
		s.ChangeACLs(true, readsAll, deniedT)
		s.Create("t", 1)
		s.Write("t", "secret")
		test(s)
	})
}

func undeleteWider(s *harness.Site, name string) error {
	return s.Command(func(c *admin.Client) error {
		deleted, err := c.FindDeletedTopic(s.Context(), name, uuid.Zero)
		if err == nil {
			_, err = c.UndeleteTopic(s.Context(), deleted, admin.UndeleteOptions{AllowWiderAccess: true})
		}
		return err
	})
}

func TestUndeleteGivesNoMoreReaders(t *testing.T) {
	withDeniedTopic(t, func(s *harness.Site) {
		s.Drop("t")
		wantError(s.TestCluster, s.TryUndelete("t", uuid.Zero, "u"), "gregor acls add analyst read topic:u --deny")
		s.ChangeACLs(false, deniedT)
		s.RestartWith(allFeatures + harness.WithSuperUser)
		wantError(s.TestCluster, s.TryUndelete("t", uuid.Zero, ""), "does not allow: User:analyst")
		s.ChangeACLs(true, "Deny analyst Read Topic u", "Allow auditor Read Topic *")
		s.Undelete("t", "u")

		s.Drop("u")
		s.ChangeACLs(false, "Deny analyst Read Topic u")
		s.ChangeACLs(true, "Allow ANONYMOUS All Topic *")
		s.RestartWith(allFeatures + harness.WithACLs)
		wantError(s.TestCluster, s.TryUndelete("u", uuid.Zero, ""), "more readers than the deleted topic had")
		wantError(s.TestCluster, undeleteWider(s, "u"), "Alter on the cluster")
		s.RestartWith(allFeatures + harness.WithSuperUser)
		s.Must(undeleteWider(s, "u"))
		s.Want("records", s.Committed("u"), "secret")
	})
}

func wantNoRestore(s *harness.Site, backups *archive.Repository, suffix, reason string) {
	s.Helper()
	_, err := restoreAs(s, backups, "t", suffix)
	wantError(s.TestCluster, err, reason)
	s.Must(s.Command(func(c *admin.Client) error {
		mirrors, err := c.ListMirrors(s.Context())
		s.Want("restores that have begun", len(mirrors), 0)
		return err
	}))
}

func TestRestoreGivesNoMoreReaders(t *testing.T) {
	withDeniedTopic(t, func(s *harness.Site) {
		backups := s.NewRepository()
		s.BackUp(backups)
		wantNoRestore(s, backups, ".r", "gregor acls add analyst read topic:t.r --deny")
		s.ChangeACLs(true, "Deny analyst Read Topic t.r")
		mustRestoreAs(s, backups, "t", ".r")

		// While the original exists, its current ACLs count.
		s.ChangeACLs(true, "Allow late Read Topic *", "Deny late Read Topic t", "Deny analyst Read Topic t.2")
		wantNoRestore(s, backups, ".2", "does not allow: User:late")

		s.Drop("t")
		s.ChangeACLs(false, deniedT, "Deny late Read Topic t")
		wantNoRestore(s, backups, "", "does not allow: User:analyst;")
		s.ChangeACLs(true, deniedT)
		mustRestoreAs(s, backups, "t", "")
	})
}

func TestRestoreUnderItsOwnNameAcceptsLaterReaders(t *testing.T) {
	withDeniedTopic(t, func(s *harness.Site) {
		backups := s.NewRepository()
		s.BackUp(backups)
		s.ChangeACLs(true, "Allow late Read Topic t", "Allow analyst Read Topic t")
		s.ChangeACLs(true, "Allow late Read Topic t.r", "Deny analyst Read Topic t.r")
		s.Drop("t")
		wantNoRestore(s, backups, ".r", "does not allow: User:late;")
		s.ChangeACLs(false, deniedT)
		wantNoRestore(s, backups, "", "does not allow: User:analyst;")
		s.ChangeACLs(true, deniedT)
		mustRestoreAs(s, backups, "t", "")
	})
}

func TestRestoreIntoAnotherClusterGivesNoMoreReaders(t *testing.T) {
	withDeniedTopic(t, func(s *harness.Site) {
		backups := s.NewRepository()
		s.BackUp(backups)
		open, secured := s.StartSite(11, 1, ""), s.StartSite(21, 1, harness.WithSuperUser)
		secured.ChangeACLs(true, readsAll)
		wantNoRestore(secured, backups, "", "gregor acls add analyst read topic:t --deny")
		wantNoRestore(open, backups, "", "set authorizer.class.name")

		snapshot, err := backups.Choose(s.Context(), archive.Selection{Topics: func(name, _ string) bool { return name == "t" }})
		s.Must(err)
		_, err = open.RestoreTopics(&harness.StoredTopics{Restore: admin.TopicRestore{Repository: backups, Snapshot: snapshot, AllowWiderAccess: true}})
		s.Must(err)
		s.Want("records", open.Committed("t"), "secret")
	})
}

func restoreCluster(s *harness.Site, o restore.Options) error {
	o.FS, o.Dir, o.Random, o.Now = vfs.NewMem(), "/data", random.Host("restore"), time.Now
	_, err := restore.Run(s.Context(), o)
	return err
}

func backUpWithoutACLs(s *harness.Site) *archive.Repository {
	s.Helper()
	backups, from := s.NewRepository(), source.New(source.Options{Bootstrap: s.Addresses(), Dial: s.Dial})
	defer from.Close()
	_, err := create.Run(s.Context(), create.Options{Cluster: from, Repository: backups, SkipACLs: true})
	s.Must(err)
	return backups
}

func TestBackupWithoutACLsHasUnknownReaders(t *testing.T) {
	withDeniedTopic(t, func(s *harness.Site) {
		backups, open := backUpWithoutACLs(s), s.StartSite(11, 1, "")
		wantNoRestore(open, backups, "", "--skip acls")
		wantError(s.TestCluster, restoreCluster(s, restore.Options{Archive: backups}), "--allow-wider-access")
		s.Must(restoreCluster(s, restore.Options{Archive: backups, AllowWiderAccess: true}))

		open.Create("t", 1)
		backups = backUpWithoutACLs(open) // it has none to lose
		s.Must(restoreCluster(s, restore.Options{Archive: backups}))
		mustRestoreAs(s, backups, "t", ".r")
	})
}

func TestRestoreToATimeKeepsTheReadersOfADeletedTopic(t *testing.T) {
	withDeniedTopic(t, func(s *harness.Site) {
		s.Create("stays", 1)
		backups := s.NewRepository()
		s.BackUp(backups)
		time.Sleep(time.Minute)
		at := time.Now()
		time.Sleep(time.Minute)
		s.Drop("t")
		s.ChangeACLs(false, deniedT)
		s.BackUp(backups)
		err := restoreCluster(s, restore.Options{Archive: backups, Time: at})
		s.WantOne([]string{fmt.Sprint(err)}, "does not allow: User:analyst")
		s.Must(restoreCluster(s, restore.Options{Archive: backups, Time: at, Exclude: []string{"t"}}))
	})
}
