package node

import (
	"errors"
	"fmt"

	"github.com/weir-io/weir/internal/security/login"
)

// checkOIDC reports the settings of OIDC that cannot work.
func (c *Config) checkOIDC() error {
	if c.OIDCIssuer == "" {
		if c.OIDCAudience != "" || c.OIDCRolesClaim != "" {
			return errors.New("--oidc-issuer: it is missing, and --oidc-audience and --oidc-roles-claim need it: give the URL of the OpenID provider")
		}
		return nil
	}
	var errs []error
	if err := login.CheckIssuer(c.OIDCIssuer); err != nil {
		errs = append(errs, fmt.Errorf("--oidc-issuer: %w", err))
	}
	if c.OIDCAudience == "" {
		errs = append(errs, errors.New("--oidc-audience: it is missing, so tokens for other services would be taken: give the aud of those for weir"))
	}
	return errors.Join(errs...)
}

// makeLogin makes what tells the node who its callers are.
func (n *Node) makeLogin() {
	n.login = login.New(login.Config{
		Principals: n.store.Principals, Clock: n.cfg.Clock, Logger: n.log,
		OIDC: login.OIDC{Issuer: n.cfg.OIDCIssuer, Audience: n.cfg.OIDCAudience, RolesClaim: n.cfg.OIDCRolesClaim},
	})
}
