package restore

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// checkReaders rejects a restore whose ACLs give a topic more readers than it had. It assumes that the new cluster gets the
// configuration of the lost one.
func (p *plan) checkReaders(s *archive.Snapshot) error {
	restored := s.Policy()
	if restored.Unknown != "" {
		return p.rejectWiderAccess(unknownReaders(restored.Unknown), "choose a backup that has the ACLs with --backup")
	}
	restored.ACLs, restored.Logins = p.restoredACLs(), acl.LoginsUnknown // the brokers compare their listeners at startup
	for _, t := range s.Topics {
		if w := acl.Widens(s.Access(t), restored.Of(t.Name)); w != nil {
			return p.rejectWiderAccess(w.Cause(), "leave it out with --exclude "+t.Name+", or choose an earlier backup with --backup")
		}
	}
	return nil
}

// checkTierReaders is checkReaders for a tier. A bucket without any backup, such as Kafka's, has no ACLs to lose.
func (p *plan) checkTierReaders() error {
	if p.survey.hasUnusedBackup {
		return p.rejectWiderAccess(unknownReaders("the bucket's backup cannot be used"), "")
	}
	restored := acl.Policy{ACLs: p.restoredACLs()}
	restored.Enforced = restored.ACLs.Size() > 0
	for _, t := range p.sortedTopics() {
		isInBackup := p.old.Image.TopicByID(t.id) != nil || topic.IsBrokerState(t.name)
		if isInBackup || !restored.Enforced {
			continue
		}
		original := acl.UnknownPolicy("it was created after the last backup, and a Deny may have been too")
		if w := acl.Widens(original.Of(t.name), restored.Of(t.name)); w != nil {
			return p.rejectWiderAccess(w.Cause(), "leave it out with --exclude "+t.name)
		}
	}
	return nil
}

func (p *plan) restoredACLs() *acl.Index {
	var list []acl.Binding
	for record := range p.old.Image.ACLs() {
		list = append(list, controller.BindingOf(record))
	}
	return acl.IndexOf(list)
}

func unknownReaders(reason string) string {
	return "the new cluster would have no ACLs, so every client could read its topics if it has no authorizer, " +
		"and their former readers are unknown, because " + reason
}

// rejectWiderAccess returns an error unless the options accept wider access. A dry run only reports it.
func (p *plan) rejectWiderAccess(cause, alternative string) error {
	if p.o.AllowWiderAccess {
		return nil
	}
	if alternative != "" {
		alternative = "; otherwise " + alternative
	}
	err := fmt.Errorf("%s; if that is intended, add --%s%s", cause, acl.WiderAccessFlag, alternative)
	if !p.o.DryRun {
		return err
	}
	p.warnf("the restore would be rejected: %v", err)
	return nil
}
