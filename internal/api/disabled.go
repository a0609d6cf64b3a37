package api

import "strings"

// logDisabled logs that a request was rejected because it needs a feature that is disabled, once per API and client ID.
// Clients often hide the error's message, so the operator would not otherwise learn the remedy.
func (s *Server) logDisabled(r *Request, why error) {
	clientID := r.ClientID[:min(len(r.ClientID), unservedClientIDMax)]
	if !s.disabled.isNew(unservedRequest{subject: clientID, key: r.Key}) {
		return
	}
	s.Logger.Warn("rejected a request that needs a disabled feature", "api", apiName(r.Key), "client", strings.Clone(clientID),
		"host", r.Caller.Addr, "reason", why)
}
