package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
)

// addOffsetFlag gives gregor consume the --offset of kcat and rpk. Both abbreviate it as -o, which is --output here. No
// offset is the name of a format, so -o takes both. The caller must have set cmd.Args and added --output.
func addOffsetFlag(cmd *cobra.Command, r *records.OffsetRange) {
	cmd.Flags().Func("offset", "`range` to read, as in kcat and rpk: "+records.OffsetHelp, func(text string) error { return r.Add(text, time.Now()) })
	completeWords(cmd, "offset", "beginning", "end", "stored")
	output, checkArgs := cmd.Flag("output"), cmd.Args
	both := &formatOrOffset{Value: output.Value, offsets: r}
	output.Value = both
	output.Usage += "; also takes the values of --offset"
	cmd.Args = func(cmd *cobra.Command, args []string) error { // runs after parsing, and before GREGOR_OUTPUT applies
		output.Value, output.Changed = both.Value, both.hasFormat
		return checkArgs(cmd, args)
	}
}

// A formatOrOffset is the value of -o while the command line is parsed.
type formatOrOffset struct {
	pflag.Value // the format
	hasFormat   bool
	offsets     *records.OffsetRange
}

func (v *formatOrOffset) Set(text string) error {
	formatErr := v.Value.Set(text)
	if formatErr == nil {
		v.hasFormat = true
		return nil
	}
	if err := v.offsets.Add(text, time.Now()); err != nil {
		return fmt.Errorf("%w\nas --offset: %w", formatErr, err)
	}
	return nil
}

// startIsGiven reports whether a flag of gregor consume says where to start. It must run before the Args of addOffsetFlag.
func startIsGiven(cmd *cobra.Command) bool {
	output := cmd.Flag("output")
	if output == nil {
		return false
	}
	v, ok := output.Value.(*formatOrOffset)
	return ok && (v.offsets.From != nil || isSet(cmd, "from-beginning") || cmd.Flags().Changed("from") || cmd.Flags().Changed("tail"))
}

// checkOffset rejects the flags that contradict --offset.
func checkOffset(cmd *cobra.Command, r records.OffsetRange) error {
	changed := cmd.Flags().Changed
	if r.Stored && !changed("group") && !changed("share") {
		return errors.New("--offset stored resumes at the offsets of a group: add --group NAME")
	}
	for _, name := range []string{"from", "from-beginning"} {
		if r.From != nil && changed(name) {
			return fmt.Errorf("--offset and --%s both say where to start: leave one out", name)
		}
	}
	for _, name := range []string{"to", "follow", "share", "group"} {
		if r.To != nil && changed(name) && (name != "group" || *r.To != admin.End()) {
			return fmt.Errorf("--%s cannot be combined with an --offset that says where to stop", name)
		}
	}
	return nil
}
