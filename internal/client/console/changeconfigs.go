package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

// hiddenConfig replaces the value of a sensitive config.
const hiddenConfig = "(hidden)"

// configRows adds the fields configs and reset. The second lists the configs that are set on the resource itself.
func (f *changeForm) configRows(kind admin.ConfigKind, configs []admin.Config) *changeForm {
	f.configChoiceRow(kind).row(&changeField{Name: "configs", Label: "Configs to set", Lines: 4, Hint: "One key=value per line. Times and sizes may have units, as in 7d or 10GiB. Other configs keep their values."})
	reset := &changeField{Name: "reset", Label: "Configs to reset to their defaults", Multiple: true}
	for _, c := range configs {
		if c.Origin == admin.ConfigOrigin(kind) && c.From == "" {
			reset.Options = append(reset.Options, changeOption{Value: c.Key, Label: c.Key + "=" + shorten(100, *cmp.Or(c.Value, new(hiddenConfig)))})
		}
	}
	if reset.Options != nil {
		f.row(reset)
	}
	return f
}

// configLines returns the lines of the field configs and the chosen config, without white space around keys and values.
func configLines(in changeInput) ([]string, error) {
	lines, badLines := in.lines("configs")
	chosen, badChoice := chosenConfig(in)
	if chosen != "" {
		lines = append(lines, chosen)
	}
	for i, line := range lines {
		key, value, ok := strings.Cut(line, "=")
		if !ok || len(line) > changeNameBytes {
			return nil, fieldErrorf("configs", "config %.100q: want key=value, in at most %d bytes", line, changeNameBytes)
		}
		lines[i] = strings.TrimSpace(key) + "=" + strings.TrimSpace(value)
	}
	return lines, cmp.Or(badLines, badChoice)
}

// enteredConfigEdits returns the edits in the fields of configRows. Those of the lines come first, and then the resets.
func enteredConfigEdits(in changeInput) (edits []admin.ConfigEdit, lines []string, err error) {
	if lines, err = configLines(in); err != nil {
		return nil, nil, err
	}
	if len(in["reset"]) > changeLinesMax || slices.ContainsFunc(in["reset"], func(key string) bool { return len(key) > changeNameBytes }) {
		return nil, nil, fieldErrorf("reset", "too many or too long keys to reset")
	}
	edits, err = admin.ParseConfigEdits(lines, in["reset"])
	return edits, lines, blameField("configs", err)
}

// previewConfig returns the old and new value of a config. A value has its origin unless the resource itself sets it.
func previewConfig(kind admin.ConfigKind, c admin.ConfigChange) admin.Change {
	show := func(v admin.ConfigValue) *string {
		text := *cmp.Or(v.Value, new("no value"))
		if c.Sensitive {
			text = hiddenConfig
		}
		if v.Origin != admin.ConfigOrigin(kind) {
			text += " (" + string(v.Origin) + ")"
		}
		return &text
	}
	return admin.Change{Resource: c.Key, Old: show(c.Old), New: show(c.New)}
}

// addForecast makes a preview say which records its configs delete, and its result how to bring them back. The numbers
// are no part of the digest, because they change with each new record. p.apply must be set.
func (p *changePlan) addForecast(r *request, configs ...*admin.ConfigPlan) {
	p.Forecast = r.client.ForecastDeletions(r.ctx, configs...)
	if p.Forecast == nil {
		return
	}
	for _, text := range render.ForecastSentences(p.Forecast) {
		p.Warnings = append(p.Warnings, forecastSentence(text))
	}
	apply := p.apply
	p.apply = func(ctx context.Context) (changeResult, error) {
		result, err := apply(ctx)
		if err != nil {
			return result, err
		}
		if advice := r.client.GraceAdvice(ctx, p.Forecast); advice != "" {
			result.Message += " " + asSentence(advice)
		}
		return result, nil
	}
}

// forecastSentence is asSentence, but keeps the case of a config at the start.
func forecastSentence(text string) string {
	if first, _, _ := strings.Cut(text, " "); strings.Contains(first, "=") {
		return text + "."
	}
	return asSentence(text)
}

// targetBroker returns the broker that the parameter id names, or the defaults of all brokers for "default". It also
// returns the page that shows the resource.
func targetBroker(r *request) (admin.ConfigResource, link, error) {
	id, err := changeTarget(r, "id")
	if err != nil {
		return admin.ConfigResource{}, link{}, err
	}
	resource, _, err := admin.CutConfigResource([]string{"broker:" + id})
	switch {
	case err != nil:
		return resource, link{}, errorf(http.StatusBadRequest, "invalid id %.100q: want the ID of a broker, or default", id)
	case resource.Kind == admin.ClusterConfigs:
		return resource, link{Label: "Cluster", URL: "./"}, nil
	}
	return resource, link{Label: "Broker " + resource.Name, URL: urlOf("broker", "id", resource.Name)}, nil
}

func parentsOfBroker(r *request) []link {
	parents := []link{{Label: "Cluster", URL: "./"}}
	if resource, page, _ := targetBroker(r); resource.Kind == admin.BrokerConfigs {
		parents = append(parents, page)
	}
	return parents
}

func alterBrokerForm(r *request, _ changeInput) (*changeForm, error) {
	resource, _, err := targetBroker(r)
	if err != nil {
		return nil, err
	}
	described, err := r.client.DescribeConfigs(r.ctx, resource, false)
	if err != nil {
		return nil, err
	}
	form := &changeForm{Intro: "These are the dynamic defaults of all brokers. They override server.properties, but not a broker's own dynamic configs."}
	if resource.Kind == admin.BrokerConfigs {
		form.Intro = "These dynamic configs apply only to broker " + resource.Name + ". They override the defaults of all brokers and server.properties."
	}
	return form.configRows(resource.Kind, described.Configs), nil
}

func planAlterBroker(r *request, in changeInput, _ any) (*changePlan, error) {
	resource, page, err := targetBroker(r)
	if err != nil {
		return nil, err
	}
	edits, lines, err := enteredConfigEdits(in)
	if err != nil {
		return nil, err
	}
	validated, err := r.client.PlanConfigs(r.ctx, resource, edits, false)
	if err != nil {
		return nil, blameField("configs", err)
	}
	if validated.Changed() == 0 {
		return nil, errors.New("there is nothing to change: enter a new value for a config, or select one to reset")
	}
	name := "all brokers"
	if resource.Kind == admin.BrokerConfigs {
		name = "broker " + resource.Name
	}
	plan := &changePlan{Resource: name, apply: func(ctx context.Context) (changeResult, error) {
		return changeResult{"Altered the configs of " + name + ".", page.URL, "Back to " + page.Label}, r.client.AlterConfigs(ctx, validated)
	}}
	plan.addForecast(r, validated)
	for _, c := range validated.Changes {
		plan.Changes = append(plan.Changes, previewConfig(resource.Kind, c))
	}
	if !slices.ContainsFunc(validated.Changes, func(c admin.ConfigChange) bool { return c.Sensitive }) {
		plan.Command = r.setAndRemoveCommand("gregor configs set", "gregor configs delete", []string{resource.String()}, lines, in["reset"])
	}
	return plan, nil
}
