package console

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// previewRows limits the old and new values that a page shows. Its JSON has all of them.
const previewRows = 500

func changeRoutes() (routes []route) {
	for _, a := range []*changeAction{
		{path: "create-topic", section: "topics", verb: "Create topic", form: createTopicForm, plan: planCreateTopic, help: addChosenConfig},
		{path: "alter-topic", section: "topics", verb: "Alter topic", form: alterTopicForm, plan: planAlterTopic, help: addChosenConfig, parents: parentsOfTopic("name")},
		{path: "delete-topic", section: "topics", verb: "Delete topic", form: deleteTopicForm, plan: planDeleteTopic, parents: parentsOfTopic("name"), destructive: true},
		{path: "undelete-topic", section: "topics", verb: "Undelete topic", form: undeleteTopicForm, plan: planUndeleteTopic, times: true, parents: parentsOfDeletedTopic},
		{path: "purge-topic", section: "topics", verb: "Purge topic", form: purgeTopicForm, plan: planPurgeTopic, parents: parentsOfTopic("name"), destructive: true},
		{path: "produce", section: "topics", verb: "Produce record", form: produceForm, plan: planProduce, help: fillSample, parents: parentsOfTopic("topic")},
		{path: "replay", section: "topics", verb: "Replay record", form: replayForm, plan: planReplay, times: true, parents: parentsOfTopic("topic")},
		{path: "register-schema", section: "schemas", verb: "Register schema", form: registerForm, plan: inRegistry(planRegister), parents: parentsOfSubject},
		{path: "delete-schema", section: "schemas", verb: "Delete schema", form: deleteSchemaForm, plan: inRegistry(planDeleteSchema), parents: parentsOfSubject, destructive: true},
		{path: "set-compatibility", section: "schemas", verb: "Set compatibility", form: levelForm, plan: inRegistry(planLevel), parents: parentsOfSubject},
		{path: "reset-offsets", section: "groups", verb: "Reset offsets", form: resetOffsetsForm, plan: planResetOffsets, times: true, parents: parentsOfGroup},
		{path: "delete-group", section: "groups", verb: "Delete group", form: deleteGroupForm, plan: planDeleteGroup, parents: parentsOfGroup, destructive: true},
		{path: "alter-broker", section: "./", verb: "Alter broker configs", form: alterBrokerForm, plan: planAlterBroker, help: addChosenConfig, parents: parentsOfBroker},
		{path: "set-user", section: "users", verb: "Set password", form: setUserForm, plan: planSetUser},
		{path: "remove-user", section: "users", verb: "Remove user", form: removeUserForm, plan: planRemoveUser, destructive: true},
		{path: "disconnect-user", section: "clients", verb: "Disconnect user", form: disconnectUserForm, plan: planDisconnectUser},
		{path: "add-acl", section: "acls", verb: "Add ACLs", form: aclForm, plan: planAddACLs},
		{path: "remove-acl", section: "acls", verb: "Remove ACLs", form: aclForm, plan: planRemoveACLs, destructive: true},
		{path: "set-quota", section: "quotas", verb: "Change quotas", form: quotaForm, plan: planQuotas},
	} {
		routes = append(routes, route{path: a.path, section: a.section, changes: true, get: a.get, post: a.post})
	}
	return routes
}

// A changeAction is one kind of change. It supplies a form and a plan, and this file decides everything else:
//
//  1. GET shows the form.
//  2. POST with the form's fields shows a preview, and stores the fields in the session under the preview's digest.
//  3. POST with the digest plans again from the stored fields. If that gives the same digest, it applies the plan, at most
//     once. Otherwise it shows the new preview.
type changeAction struct {
	path, section string
	verb          string // the title of the pages, and the label of the button that applies the change
	destructive   bool
	times         bool                  // its new values and facts have times to show in the browser's zone, and no text of users that could look like one
	parents       func(*request) []link // nil for only the section

	form func(*request, changeInput) (*changeForm, error)

	// help changes the input when the user presses a changeField.Helper, after which the form is shown again. It may be nil.
	help func(r *request, in changeInput, button string) error

	// plan validates the input and changes nothing. earlier is nil for a preview. For a confirmation, it is the
	// preview's changePlan.pinned.
	plan func(r *request, in changeInput, earlier any) (*changePlan, error)
}

// A changePlan is a validated change. Its exported fields are the preview.
type changePlan struct {
	Resource string         `json:"resource"`
	Changes  []admin.Change `json:"changes"`         // part of the digest and of the audit line, so never secret
	Facts    []changeFact   `json:"facts,omitempty"` // part of neither
	Warnings []string       `json:"warnings,omitempty"`
	Command  string         `json:"command,omitempty"`

	Forecast *admin.Forecast `json:"forecast,omitempty"` // the records that changed configs delete; Warnings has it in words

	identity any // what else must not change before the confirmation, such as topic IDs; contains no pointers
	pinned   any // results that the confirmation must not compute again, such as the latest offsets
	apply    func(context.Context) (changeResult, error)
}

// A changeFact describes the resource or the record in a preview.
type changeFact struct {
	Name  string       `json:"name"`
	Value string       `json:"value"`
	Code  bool         `json:"-"` // Value is data, and keeps its white space
	Diff  []valuePiece `json:"-"` // the lines of Value, if it is a diff
}

// A changeResult says what a plan has done.
type changeResult struct {
	Message string `json:"message"` // part of the audit line
	URL     string `json:"url"`     // of the changed resource
	Label   string `json:"-"`       // of the link to URL
}

// A changeReport is the data of a preview or of a result.
type changeReport struct {
	Action string `json:"action"`
	*changePlan
	Digest   string        `json:"digest,omitempty"` // confirms a preview
	Stale    bool          `json:"stale,omitempty"`  // this preview replaces the one that was confirmed
	Applied  bool          `json:"applied"`
	Repeated bool          `json:"repeated,omitempty"` // an earlier request has applied the change
	Result   *changeResult `json:"result,omitempty"`
}

// A changeView is what the templates need in addition to a changeForm or a changeReport.
type changeView struct {
	Verb, URL, Cancel  string
	Destructive, Times bool
	Rows               []admin.Change
	Omitted            int // changes that are not in Rows
}

// digest identifies one preview of a plan. The nonce makes a second preview of the same change a separate change.
func (p *changePlan) digest(nonce string) string {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q %#v", nonce, p.Resource, p.identity)
	for _, c := range p.Changes {
		fmt.Fprintf(h, "%q %t %q %t %q", c.Resource, c.Old == nil, *cmp.Or(c.Old, new("")), c.New == nil, *cmp.Or(c.New, new("")))
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

func (a *changeAction) get(r *request) (*page, error) {
	return a.formPage(r, changeInputOf(r), nil)
}

func (a *changeAction) post(r *request) (*page, error) {
	if button := r.http.PostForm.Get("help"); button != "" && a.help != nil {
		in := changeInputOf(r)
		return a.formPage(r, in, a.help(r, in, button))
	}
	digest := r.http.PostForm.Get("digest")
	if digest == "" {
		in := changeInputOf(r)
		p, err := a.preview(r, in, false)
		if admin.Denied(err) { // the broker validates most previews, so a denied user never gets to confirm
			a.audit(r, nil, auditDenied, err)
		}
		if err != nil {
			return a.formPage(r, in, err)
		}
		return p, nil
	}
	stored := stateOf[storedPreviews](r.session).find(digest, r.urlWith())
	editing := r.http.PostForm.Has("edit")
	switch {
	case stored != nil && editing:
		return a.formPage(r, stored.input, nil)
	case stored != nil && !stored.expired():
		return a.confirm(r, stored)
	case !editing:
		a.audit(r, nil, auditExpired, nil)
	}
	if stored != nil {
		return a.formPage(r, stored.input, errorf(http.StatusConflict, "the preview has expired, so this request changed nothing: preview the change again"))
	}
	return a.formPage(r, changeInputOf(r), errorf(http.StatusConflict,
		"the preview has expired, so this request changed nothing. The form no longer has your input: enter the change again"))
}

// prepare plans a change with a client of its own. The plan can be applied until the caller calls release.
func (a *changeAction) prepare(r *request, in changeInput, earlier any) (plan *changePlan, release func(), err error) {
	planning := *r
	if planning.client, release, err = r.client.ForChange(r.ctx); err != nil {
		return nil, nil, err
	}
	err = planning.client.Plan(r.ctx, func(ctx context.Context) (err error) {
		planning.ctx = ctx
		plan, err = a.plan(&planning, in, earlier)
		planning.ctx = r.ctx
		return err
	})
	if err != nil {
		release()
		return nil, nil, err
	}
	return plan, release, nil
}

func (a *changeAction) preview(r *request, in changeInput, stale bool) (*page, error) {
	plan, release, err := a.prepare(r, in, nil)
	if err != nil {
		return nil, err
	}
	release()
	digest := stateOf[storedPreviews](r.session).add(r.urlWith(), in, plan)
	p := a.reportPage(r, changeReport{changePlan: plan, Digest: digest, Stale: stale})
	if stale {
		p.status = http.StatusConflict
	}
	return p, nil
}

// confirm applies a preview unless an earlier request has tried to. It writes one audit line.
func (a *changeAction) confirm(r *request, stored *storedPreview) (*page, error) {
	// A browser cancels the first request of a double click. That must not interrupt the change.
	ctx, cancel := context.WithTimeout(r.session.ctx, pageTimeout)
	defer cancel()
	r.ctx = ctx
	stored.turn <- struct{}{}
	defer func() { <-stored.turn }()

	repeated := stored.attempt != nil
	if repeated {
		a.audit(r, stored.attempt.plan, auditRepeated, nil)
	} else {
		plan, release, err := a.prepare(r, stored.input, stored.pinned)
		if err != nil {
			a.audit(r, stored.summary, auditOutcome(err), err)
			return a.formPage(r, stored.input, err)
		}
		defer release()
		if plan.digest(stored.nonce) != stored.digest {
			a.audit(r, stored.summary, auditStale, nil)
			p, err := a.preview(r, stored.input, true)
			if err != nil {
				return a.formPage(r, stored.input, err)
			}
			return p, nil
		}
		result, err := plan.apply(ctx)
		r.session.forget() // also after an error, because a part of the change may have been made
		stored.attempt = &changeAttempt{&changePlan{Resource: plan.Resource, Changes: plan.Changes}, result, admin.WithUnknownOutcome(err)}
		a.audit(r, plan, auditOutcome(err), err, "result", auditText(result.Message))
	}
	if err := stored.attempt.err; err != nil {
		return a.formPage(r, stored.input, err)
	}
	return a.reportPage(r, changeReport{changePlan: stored.attempt.plan, Applied: true, Repeated: repeated, Result: &stored.attempt.result}), nil
}

func (a *changeAction) page(r *request, template string, data any) (*page, *changeView) {
	p := &page{template: template, Title: a.verb, Data: data}
	if a.parents != nil {
		p.Parents = a.parents(r)
	} else {
		for _, group := range navigation(a.section) {
			for _, l := range group {
				if l.Current {
					p.Parents = []link{l}
				}
			}
		}
	}
	view := &changeView{Verb: a.verb, URL: r.urlWith(), Cancel: p.Parents[len(p.Parents)-1].URL, Destructive: a.destructive, Times: a.times}
	p.View = view
	return p, view
}

func (a *changeAction) reportPage(r *request, report changeReport) *page {
	report.Action = a.path
	p, view := a.page(r, "change-report", report)
	view.Rows = report.Changes[:min(len(report.Changes), previewRows)]
	view.Destructive = view.Destructive || report.Forecast.MayExpire() || report.Forecast.MayCompact()
	view.Omitted = len(report.Changes) - len(view.Rows)
	return p
}

// formPage shows the form with the input, and with the reason why it was rejected unless that is nil.
func (a *changeAction) formPage(r *request, in changeInput, rejection error) (*page, error) {
	form, err := a.form(r, in)
	if err != nil {
		return nil, cmp.Or(rejectionIfExplicit(rejection), err)
	}
	form.fill(in, rejection)
	p, _ := a.page(r, "change-form", form)
	p.Notes = form.notes
	if rejection != nil {
		p.status = changeStatus(rejection)
	}
	return p, nil
}

// rejectionIfExplicit returns the errors that say more than the failure to show the form again, and otherwise nil.
func rejectionIfExplicit(err error) error {
	if errors.As(err, new(*statusError)) || admin.Unanswered(err) {
		return err
	}
	return nil
}

// changeStatus returns the status for a change that was rejected. The input is at fault unless the cluster is unavailable.
func changeStatus(err error) int {
	if rejectionIfExplicit(err) != nil || kerr.IsRetriable(err) && !admin.NotFound(err) {
		return statusOf(err)
	}
	return http.StatusBadRequest
}

func parentsOfTopic(parameter string) func(*request) []link {
	return func(r *request) []link { return topicParents(r.query.Get(parameter)) }
}

// changeTarget returns a parameter of the URL that names the resource to change. A posted field cannot replace it, so
// the trail of parent pages always names the resource that is changed.
func changeTarget(r *request, name string) (string, error) {
	if value := r.query.Get(name); value != "" && len(value) <= changeNameBytes {
		return value, nil
	}
	return "", errorf(http.StatusBadRequest, "the parameter %q is missing or longer than %d bytes", name, changeNameBytes)
}

// setAndRemoveCommand returns the commands that set some keys of a resource and remove others, or "" as changeCommand does.
func (r *request) setAndRemoveCommand(set, remove string, resource, settings, keys []string) string {
	setting, removal := r.changeCommand(set, slices.Concat(resource, settings)), r.changeCommand(remove, slices.Concat(resource, keys))
	switch {
	case len(keys) == 0:
		return setting
	case len(settings) == 0:
		return removal
	case setting == "" || removal == "":
		return ""
	}
	return setting + " && " + removal
}

// changeCommand returns a command line with quoted arguments and flags, for the request's profile if it has one. It
// returns "" if a page cannot show the command exactly.
func (r *request) changeCommand(command string, args []string, flags ...string) string {
	if profile := r.console.options.Profile; profile != "" {
		flags = append(slices.Clip(flags), "--profile", profile)
	}
	words := append(append([]string{}, args...), flags...)
	for _, arg := range args {
		if strings.HasPrefix(arg, "-") {
			words = append(append(append([]string{}, flags...), "--"), args...)
		}
	}
	for _, word := range words {
		if len(command)+len(word) > 2000 {
			return ""
		}
		command += " " + human.ShellWord(word)
	}
	if human.Printable(command) != command {
		return ""
	}
	return command
}
