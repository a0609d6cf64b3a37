package admin

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
)

// NoAuthorizer reports whether an error means that the cluster has no authorizer, and therefore no ACLs.
func NoAuthorizer(err error) bool { return errors.Is(err, kerr.SecurityDisabled) }
