package configs

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func isMechanism(key string) bool {
	_, ok := scram.ParseMechanism(key)
	return ok
}

func (c *command) alterCredentials(ctx context.Context, user string, ch change) error {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for _, key := range ch.remove {
		m, _ := scram.ParseMechanism(key)
		req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: user, Mechanism: int8(m)})
	}
	for _, key := range ch.setKeys() {
		m, _ := scram.ParseMechanism(key)
		u, err := newCredential(m, ch.set[key])
		if err != nil {
			return err
		}
		u.Name = user
		req.Upsertions = append(req.Upsertions, u)
	}
	resp, err := req.RequestWith(ctx, c.client.Call("alterUserScramCredentials"))
	if err != nil {
		return tool.Execution(err)
	}
	for _, r := range resp.Results {
		err = cmp.Or(err, tool.ErrorForCode(r.ErrorCode, r.ErrorMessage))
	}
	return tool.Execution(err)
}

// newCredential salts the password of a text of the form [iterations=N,]password=P.
func newCredential(m scram.Mechanism, text string) (u kmsg.AlterUserSCRAMCredentialsRequestUpsertion, err error) {
	u.Mechanism, u.Iterations, u.Salt = int8(m), scram.IterationsMin, scram.NewSalt()
	count, rest := "-1", text
	if after, ok := strings.CutPrefix(text, "iterations="); ok {
		count, rest, _ = strings.Cut(after, ",")
	}
	password, ok := strings.CutPrefix(rest, "password=")
	if !ok || strings.Trim(strings.TrimPrefix(count, "-"), "0123456789") != "" {
		return u, tool.IllegalArgument("Invalid credential property %s=%s", strings.ReplaceAll(m.String(), "-", "_"), text)
	}
	if count != "-1" {
		if u.Iterations, err = tool.ParseInt(count); err != nil {
			return u, err
		}
	}
	switch {
	case u.Iterations < scram.IterationsMin:
		return u, tool.IllegalArgument("Iterations %d is less than the minimum %d required for %s", u.Iterations, scram.IterationsMin, m)
	case password == "":
		return u, tool.Execution(tool.ErrorForCode(kerr.UnacceptableCredential.Code, new("Password must not be empty")))
	case u.Iterations > scram.IterationsMax: // the controller would reject it, after minutes of hashing
		return u, tool.Execution(tool.ErrorForCode(kerr.UnacceptableCredential.Code, new("Too many iterations")))
	}
	u.SaltedPassword, err = m.Salt(security.Hide(password), u.Salt, int(u.Iterations))
	return u, err
}

func (c *command) describeCredentials(ctx context.Context) error {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, name := range c.names {
		req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
	}
	resp, err := req.RequestWith(ctx, c.client.Call("describeUserScramCredentials"))
	if err == nil {
		err = tool.ErrorForCode(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return tool.Execution(err)
	}
	for _, r := range resp.Results {
		switch err := tool.ErrorForCode(r.ErrorCode, r.ErrorMessage); {
		case r.ErrorCode == kerr.ResourceNotFound.Code:
		case err != nil:
			fmt.Fprintf(c.out, "Error retrieving SCRAM credential configs for user-principal '%s': ExecutionException: %v\n", r.User, err)
		default:
			var credentials []string
			for _, info := range r.CredentialInfos {
				credentials = append(credentials, fmt.Sprintf("%s=iterations=%d", scram.Mechanism(info.Mechanism), info.Iterations))
			}
			fmt.Fprintf(c.out, "SCRAM credential configs for user-principal '%s' are %s\n", r.User, strings.Join(credentials, ", "))
		}
	}
	return nil
}
