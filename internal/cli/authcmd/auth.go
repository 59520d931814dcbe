// Package authcmd implements weir auth: the first admin, API keys and principals.
package authcmd

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/security/auth"
)

// Auth is the command weir auth.
type Auth struct {
	Bootstrap bootstrapCmd `cmd:"" help:"Create the first admin; works once per cluster."`
	Key       keyCmd       `cmd:"" help:"Create, revoke and rotate API keys."`
	List      listCmd      `cmd:"" help:"List the principals and their keys."`
	Put       putCmd       `cmd:"" help:"Make a principal without a key, or change its rights."`
	Delete    deleteCmd    `cmd:"" help:"Remove a principal and revoke its keys."`
	Matrix    matrixCmd    `cmd:"" help:"Show which roles may make which call."`
}

// rights are the flags that describe a principal.
type rights struct {
	Role    []string       `placeholder:"ROLE" help:"limiter, reader, operator, auditor or admin; may be repeated."`
	Domain  []string       `placeholder:"DOMAIN" help:"A domain of the principal, or '*' for all; may be repeated."`
	Expires *time.Duration `placeholder:"TIME" help:"Time until it expires, such as 90d; default: never."`
}

// check returns an error of usage for rights that no node would take.
func (r *rights) check() error {
	if _, err := auth.ParseRoles(r.Role...); err != nil {
		return console.Usage("--role: %v", err)
	}
	if r.Expires != nil && *r.Expires <= 0 {
		return console.Usage("--expires: %v is not positive: give a duration like 90d, or leave it out for no end", *r.Expires)
	}
	return nil
}

func (r *rights) expiresIn() *durationpb.Duration {
	if r.Expires == nil {
		return nil
	}
	return durationpb.New(*r.Expires)
}
