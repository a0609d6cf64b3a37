package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func (f *schemasFamily) addCopy() {
	from, to := schemas.Remote{KeepAlive: true}, schemas.Remote{KeepAlive: true}
	cmd := f.add(&cobra.Command{
		Use: "copy", Short: "Copy all schemas from or to another registry, with their IDs", Args: cobra.NoArgs,
		Long: `Copy all schemas from or to another registry, with their IDs, versions, references, soft deletions, configs and
subjects' modes. The source is only read, and nothing is removed from the target. If an ID or a version means
another schema in the target, nothing is copied. An ID that the target has permanently deleted stops the copy
only when it is reached. Run the command again to copy what has been added since, or to continue after an
interruption. The target must support the mode IMPORT, and the user must be able to see all
subjects of the source.`,
		Example: "  gregor schemas copy --from http://old-registry:8081 --dry-run\n  gregor schemas copy --to http://standby:8081",
	}, func(c *call) error {
		source, target := f.registry, f.registry
		var err error
		if c.cmd.Flags().Changed("to") {
			target, err = to.Open()
		} else {
			source, err = from.Open()
		}
		if err != nil {
			return usageError{err}
		}
		return copySchemas(c, source, target)
	})
	cmd.Flags().StringVar(&from.URL, "from", "", "copy from the registry at this `URL`")
	cmd.Flags().StringVar(&to.URL, "to", "", "copy to the registry at this `URL`")
	cmd.Flags().StringVar(&from.ConfigFile, "from-config", "", "properties `file` for --from, like --schema-registry-config")
	cmd.Flags().StringVar(&to.ConfigFile, "to-config", "", "properties `file` for --to, like --schema-registry-config")
	cmd.Flags().Bool("restore-lost", false, "confirm that the source has the schemas that the target has lost, under the same IDs")
	cmd.MarkFlagsOneRequired("from", "to")
	excludeFlags(cmd, "from", "to")
	excludeFlags(cmd, "from", "to-config")
	excludeFlags(cmd, "to", "from-config")
	addChangeFlags(cmd)
}

func copySchemas(c *call, source, target *schemas.Client) error {
	c.unlimited("the schema registries")
	plan, err := schemas.PlanCopy(c.ctx, source, target, isSet(c.cmd, "restore-lost"))
	if err != nil {
		return err
	}
	if len(plan.Conflicts) > 0 {
		return show(render.SchemaCopy(""), func(*call) (*schemas.Copy, error) {
			return plan, finding(fmt.Sprintf("the registries have %s; nothing was changed", human.Count(len(plan.Conflicts), "conflict")))
		})(c)
	}
	shown := time.Now()
	progress := func(imported int) {
		if time.Since(shown) > 2*time.Second {
			shown = time.Now()
			c.progress(fmt.Sprintf("copied %d of %d versions", imported, plan.Versions))
		}
	}
	err = plannedChange[*schemas.Copy]{
		plan:     func(*call) (*schemas.Copy, error) { return plan, nil },
		apply:    func(c *call, p *schemas.Copy) error { return p.Apply(c.ctx, progress) },
		planText: render.SchemaCopy("copy"), doneText: render.SchemaCopy("copied"), empty: (*schemas.Copy).IsEmpty,
	}.run(c)
	if err == nil && plan.Stale {
		return incompleteError{errors.New("the source cannot confirm that it has all recent changes, so the copy may lack schemas and settings")}
	}
	return err
}

func (f *schemasFamily) addAcceptLoss() {
	var a schemas.Acceptance
	cmd := f.add(&cobra.Command{
		Use: "accept-loss", Short: "Let the built-in registry accept writes again after it has lost schemas", Args: cobra.NoArgs,
		Long: `Let the built-in registry accept writes again after its topic _schemas has lost records. Until then it refuses
writes, so that no ID gets a second meaning. First try to bring back the replica that has the records;
docs/schema-registry.md explains how. Without --execute the command only describes the loss.`,
		Example: "  gregor schemas accept-loss\n  gregor schemas accept-loss --next-id 100000 --execute",
	}, func(c *call) error {
		loss, err := f.registry.AcceptLoss(c.ctx, a)
		if err != nil {
			return err
		}
		if loss.Loss == "" {
			return write(c, render.SchemaLoss, loss)
		}
		if ok, err := approvePlan(c, render.SchemaLoss, loss); !ok {
			return err
		}
		a.Execute = true
		return show(render.SchemaLoss, func(c *call) (schemas.Loss, error) { return f.registry.AcceptLoss(c.ctx, a) })(c)
	})
	cmd.Flags().Int32Var(&a.NextID, "next-id", 0, "give out IDs from this `ID` on, instead of one that the registry chooses")
	cmd.Flags().BoolVar(&a.ImportsOnly, "imports-only", false, "keep rejecting clients' new schemas until this command runs again, so that the lost ones can be restored first")
	addExecuteFlags("accept the loss", cmd)
}
