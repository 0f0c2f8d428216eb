package transport

import (
	"context"
	"fmt"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// commandDomain returns the domain for the commands of a registration. It is empty until all nodes can read it.
func (f *functions) commandDomain(ctx context.Context, domain string) (string, error) {
	if domain == "" {
		return "", nil
	}
	if supported, err := f.s.gate.hasVersion(ctx, fsm.DomainsOwnDeclarations); !supported {
		return "", err
	}
	if v, _ := f.s.gate.Stale(); v.IsBuild(domain) { // The worker would take the build's tasks, although its code is unchecked.
		return "", badField("domain", fmt.Sprintf("%q is the name of a build; set PAWL_BUILD instead, or choose another domain", domain))
	}
	return domain, nil
}

// reportSkipped lists the changes that a registration with a domain has not made. Errors are ready for the client.
func (f *functions) reportSkipped(ctx context.Context, c *fsm.RegisterFunction, res *apiv1.RegisterFunctionResponse) error {
	if c.Domain == "" {
		return nil
	}
	v, err := f.s.viewAt(ctx, "position", res.Position)
	if err != nil {
		return err
	}
	_, skipped := v.RestrictToDomain(c)
	for _, subject := range skipped {
		res.Settings = append(res.Settings, skippedDeclaration(c.Name, subject, c.Domain))
	}
	if outside := v.VersionOutsideDomain(c.Name, c.Domain); outside != 0 && outside < c.Version {
		res.Settings = append(res.Settings, &apiv1.Declaration{Name: c.Name, State: apiv1.Declaration_ACTIVE, Warning: fmt.Sprintf(
			"only domain %q has registered version %d of function %q, so triggers and starts in other domains keep their version; "+
				"to make it the default, call register() (Register in Go)", c.Domain, c.Version, c.Name)})
	}
	return nil
}

func skippedDeclaration(name, subject, domain string) *apiv1.Declaration {
	return &apiv1.Declaration{Name: name, State: apiv1.Declaration_SKIPPED, Warning: fmt.Sprintf(
		"skipped a change to %s, because the current declaration comes from outside domain %q; "+
			"to apply this code's declaration to all domains, call register() (Register in Go)", subject, domain)}
}
