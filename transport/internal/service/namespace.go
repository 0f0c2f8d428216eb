package service

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// namespaces serves NamespaceService.
type namespaces struct{ node *node.Node }

// List returns the namespaces that the caller may know of.
func (x *namespaces) List(ctx context.Context, _ *apiv1.ListNamespacesRequest) (*apiv1.ListNamespacesResponse, error) {
	v, err := x.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListNamespacesResponse{Position: wire.Position(v).String()}
	for own := range v.EachNamespace() {
		if info := own.NamespaceInfo(); x.node.Gate.MaySee(ctx, info.Number) {
			resp.Namespaces = append(resp.Namespaces, &apiv1.Namespace{
				Name: info.Name, Description: info.Description, MaxOpen: info.MaxOpen, AllowAddresses: info.AllowAddresses,
				OpenExecutions: uint64(own.OpenExecutions()), Created: wire.Timestamp(fsm.Millis(info.Created)),
			})
		}
	}
	slices.SortFunc(resp.Namespaces, func(a, b *apiv1.Namespace) int { return strings.Compare(a.Name, b.Name) })
	return resp, nil
}

// Create creates a namespace.
func (x *namespaces) Create(ctx context.Context, req *apiv1.CreateNamespaceRequest) (*apiv1.NamespaceChangeResponse, error) {
	ranges, err := addressRanges(req.AllowAddresses)
	if err != nil {
		return nil, err
	}
	settings := access.NamespaceSettings{Name: req.Name, Description: req.Description, MaxOpen: req.MaxOpen, AllowAddresses: ranges}
	return x.change(ctx, &fsm.CreateNamespace{Settings: settings}, req.DryRun, req.RequestId)
}

// Update changes the settings of a namespace.
func (x *namespaces) Update(ctx context.Context, req *apiv1.UpdateNamespaceRequest) (*apiv1.NamespaceChangeResponse, error) {
	ranges, err := addressRanges(req.AllowAddresses.GetRanges())
	if err != nil {
		return nil, err
	}
	return x.change(ctx, &fsm.UpdateNamespace{
		Settings: access.NamespaceSettings{
			Name: req.Name, Description: req.GetDescription(), MaxOpen: req.GetMaxOpen(), AllowAddresses: ranges,
		},
		SetsDescription: req.Description != nil, SetsMaxOpen: req.MaxOpen != nil, SetsAllowAddresses: req.AllowAddresses != nil,
	}, req.DryRun, req.RequestId)
}

// Delete checks the archive, which the state machine cannot read, and then deletes a namespace.
func (x *namespaces) Delete(ctx context.Context, req *apiv1.DeleteNamespaceRequest) (*apiv1.NamespaceChangeResponse, error) {
	v, err := x.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	for own := range v.EachNamespace() {
		if own.NamespaceInfo().Name != req.Name {
			continue
		}
		archived, err := countArchived(x.node.Past(ctx, own))
		if err != nil {
			return nil, wire.ReadError(x.node.LogInternal(err))
		}
		if rej := own.CheckNamespaceIsEmpty(archived); rej != nil {
			return nil, wire.ChangeError(rej)
		}
	}
	return x.change(ctx, &fsm.DeleteNamespace{Name: req.Name, CheckedAt: v.Index()}, req.DryRun, req.RequestId)
}

// countArchived returns the number of archived executions. If only a scan can tell, it returns at most 1.
func countArchived(past fsm.Past) (int, error) {
	if past == nil {
		return 0, nil
	}
	if n, known := past.Count(0, ""); known {
		return n, nil
	}
	cursor := past.Scan(fsm.PastQuery{})
	defer cursor.Close()
	if k, err := cursor.Next(); k == nil {
		return 0, err
	}
	return 1, nil
}

func (x *namespaces) change(ctx context.Context, body fsm.Body, dryRun bool, requestID string) (*apiv1.NamespaceChangeResponse, error) {
	if !dryRun {
		at, err := changed(ctx, x.node, requestID, body)
		return &apiv1.NamespaceChangeResponse{Position: at}, err
	}
	if err := errors.Join(x.node.Gate.Authorize(ctx, body), gate.ValidateBody(body)); err != nil {
		return nil, wire.ReadError(err)
	}
	v, err := x.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	if rej := v.Shelf().CheckNamespaceChange(body); rej != nil {
		return nil, wire.ReadError(rej)
	}
	return &apiv1.NamespaceChangeResponse{}, nil
}

// addressRanges checks a list of address ranges, and converts single addresses to ranges.
func addressRanges(texts []string) (ranges []string, _ error) {
	for _, text := range texts {
		prefix, err := netip.ParsePrefix(text)
		if a, single := netip.ParseAddr(text); single == nil && a.Zone() == "" {
			prefix, err = netip.PrefixFrom(a, a.BitLen()), nil
		}
		if err != nil || prefix.Addr().Is4In6() {
			problem := strconv.Quote(wire.Truncate(text, fsm.MaxName)) + " is neither an IP address nor a range such as 10.1.0.0/16"
			return nil, wire.ChangeError(wire.BadField("allowAddresses", problem))
		}
		ranges = append(ranges, prefix.String())
	}
	return ranges, nil
}
