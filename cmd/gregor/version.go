package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/buildinfo"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

func version() string { return buildinfo.Read().Version }

func versionCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version and commit",
		Long: `Print the version and commit of this binary. A version with "-dev" was built before its release was tagged, or
without git's information, as by "go run". "+dirty" marks uncommitted changes.`,
		Args:    cobra.NoArgs,
		Example: "  gregor version\n  gregor version -o json",
	}
	chosen := addOutputFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return render.Write(cmd.OutOrStdout(), chosen.format, buildinfo.Read(), versionText)
	}
	setExitCodes(cmd, "0 on success, 2 for misuse.")
	return cmd
}

func versionText(i buildinfo.Info) string {
	text := fmt.Sprintf("gregor %s %s %s", i.Version, i.GoVersion, i.Platform)
	if i.Commit != "" {
		text += " commit " + i.Commit
	}
	if i.Modified {
		text += " (modified)"
	}
	return text + "\n"
}
