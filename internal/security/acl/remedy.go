package acl

import (
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// WiderAccessFlag is the flag with which an operator accepts a Widening. Every command that copies records has it.
const WiderAccessFlag = "allow-wider-access"

// listedMax limits the readers and the commands in a message.
const listedMax = 20

// Error returns the cause and the remedy as one line.
func (w *Widening) Error() string { return w.Cause() + "; " + w.Remedy("add --"+WiderAccessFlag) }

// Cause names the topics and the clients that gain.
func (w *Widening) Cause() string {
	if w.DropsLogin {
		return fmt.Sprintf("clients could read topic %s without a login, but the original's cluster needed one", w.Copy.Topic)
	}
	if w.Original.Unknown != "" {
		return fmt.Sprintf("%s could read topic %s, and the readers of the original are unknown, because %s",
			w.describeReaders(), w.Copy.Topic, w.Original.Unknown)
	}
	original := "the original"
	if w.Original.Topic != w.Copy.Topic {
		original += " " + w.Original.Topic
	}
	return fmt.Sprintf("topic %s would get readers that %s does not allow: %s", w.Copy.Topic, original, w.describeReaders())
}

func (w *Widening) describeReaders() string {
	if !w.Copy.Enforced {
		return "every client"
	}
	var names []string
	for _, p := range w.Readers[:min(len(w.Readers), listedMax)] {
		names = append(names, human.Printable(fmt.Sprintf("%.300s", p)))
	}
	if more := len(w.Readers) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

// Remedy says how to accept the wider access, and how to prevent it. It ends with the commands, if there are any. accept
// says how the caller's user gives WiderAccessFlag.
func (w *Widening) Remedy(accept string) string {
	text := "if that is intended, " + accept + "; otherwise "
	switch {
	case w.DropsLogin:
		return text + "require SASL or ssl.client.auth=required on this cluster's listeners for clients"
	case !w.Copy.Enforced:
		return text + "set authorizer.class.name on this cluster, which has no authorizer"
	case w.FixDeniesReaders:
		text += "narrow the ACLs that allow it, or deny it, also to some readers of the original, with: "
	case len(w.Fix) > listedMax:
		text += fmt.Sprintf("add %d ACLs, and try again to see those after the first %d: ", len(w.Fix), listedMax)
	default:
		text += "run: "
	}
	var commands []string
	for _, b := range w.Fix[:min(len(w.Fix), listedMax)] {
		commands = append(commands, addCommand(b))
	}
	return text + strings.Join(commands, " && ")
}

// addCommand returns the command that adds one ACL of Widening.Fix.
func addCommand(b Binding) string {
	command := "gregor acls add " + shellWord(userArgument(b.Principal)) + " read " + shellWord("topic:"+b.Name)
	if b.Host != Wildcard {
		command += " --host " + shellWord(b.Host)
	}
	if b.Permission == Deny {
		command += " --deny"
	}
	return command
}

// userArgument returns the shortest argument of gregor acls that means a principal.
func userArgument(p security.Principal) string {
	name, isUser := strings.CutPrefix(string(p), "User:")
	if !isUser || strings.Contains(name, ":") || strings.HasPrefix(name, "-") {
		return string(p)
	}
	return name
}

func shellWord(s string) string { return human.ShellWord(human.Printable(s)) }

// Summarize returns the errors of the first widenings, and the number of the others.
func Summarize(list []*Widening) (lines []string) {
	for _, w := range list[:min(len(list), listedMax)] {
		lines = append(lines, w.Error())
	}
	if more := len(list) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("topics that would also get more readers: %d, such as %s", more, list[listedMax].Copy.Topic))
	}
	return lines
}
