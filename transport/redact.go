package transport

import (
	"context"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/redact"
)

// minUnambiguousSecret is the length from which a match with a secret is not a coincidence.
const minUnambiguousSecret = 16

// redactReport removes a task's secrets from a report on that task, in place, and shortens the reason. It encrypts them in
// the data that a function or its calls will receive, and masks them elsewhere. It runs before the report is proposed, so
// that the secrets never reach the Raft log. Other commands are not changed.
func (n *Node) redactReport(ctx context.Context, body fsm.Body) error {
	f, ok := fsm.FieldsToMask(body)
	if !ok {
		return nil
	}
	secrets, unknownTask, err := n.secretsOf(ctx, &f)
	if err != nil {
		return err
	}
	if report, ok := body.(*fsm.AdvanceFunction); ok && unknownTask {
		// State will reject the report. Its secrets are unknown, so its data must not enter the log.
		*report = fsm.AdvanceFunction{Task: report.Task, Lease: report.Lease, Protocol: report.Protocol}
		return nil
	}
	if report, ok := body.(*fsm.AdvanceFunction); ok && report.Done != nil {
		report.Done.Output = withoutCallbackTokens(f.Task.Exec, report.Done.Output)
	}
	maskFields(&f, &secrets)
	if !f.Encryptable || !secrets.Encrypts || len(secrets.Shared) == 0 {
		return nil
	}
	if err := checkCallNames(f.Calls, secrets.Shared); err != nil {
		return err
	}
	key, encrypt, err := n.deps.Secrets.ReferenceKey()
	if err != nil {
		return err
	}
	if report, ok := body.(*fsm.AdvanceFunction); ok {
		for _, x := range secrets.Unpinned {
			report.Pins = append(report.Pins, fsm.PinnedSecret{Name: x.Name, Reference: encrypt(x.Value)})
		}
	}
	m := redact.New(secrets.Shared)
	if f.Failed && secrets.IsCall {
		m = m.Strict()
	}
	evaluated := n.inputsOfJSONChildren(f.Calls)
	fsm.EncryptPayloads(body, key, func(payload []byte) []byte {
		if evaluated[string(payload)] {
			return m.AtLeast(minUnambiguousSecret).Encrypt(payload, encrypt)
		}
		return m.Encrypt(payload, encrypt)
	})
	return nil
}

// inputsOfJSONChildren returns the canonical inputs of the calls that start JSON workflows. State evaluates branches and
// keys on these inputs, and cannot decrypt them. Encrypting ordinary data that equals a short secret would misdirect the work.
func (n *Node) inputsOfJSONChildren(calls []fsm.Call) map[string]bool {
	inputs := map[string]bool{}
	v, _ := n.gate.Stale()
	for i := range calls {
		c := &calls[i]
		if !c.StartsExecution() && !c.Child || expr.Check(c.Input) != nil {
			continue
		}
		if d, ok := v.Definition(c.Name, c.Version); ok && !def.IsFunction(d.Source) {
			inputs[string(expr.Keep(c.Input))] = true
		}
	}
	return inputs
}

// maskFields replaces secrets with a placeholder. In an output, it keeps the secrets that the receiver already has.
func maskFields(f *fsm.MaskedFields, secrets *fsm.TaskSecrets) {
	maskCallbackTokens(f)
	m := redact.New(slices.Concat(secrets.Private, secrets.Shared))
	for i := range f.Calls {
		switch c := &f.Calls[i]; {
		case c.Kind == def.CallState:
			c.Input = m.JSON(c.Input)
		case c.Kind == def.CallReply && c.Rejects:
			c.Input = m.Strict().JSON(c.Input)
		case c.Kind == def.CallReply: // like the function's result
			c.Input = redact.New(unreturnable(secrets)).JSON(c.Input)
		}
	}
	strict := m.Strict()
	if f.Encryptable && (secrets.IsCall || secrets.Encrypts && !f.Failed) {
		m = redact.New(unreturnable(secrets))
	}
	if f.Failed {
		m = m.Strict()
	}
	if f.Output != nil {
		*f.Output = m.JSON(*f.Output)
	}
	if f.Reason != nil {
		*f.Reason = redact.Shorten(strict.Text(*f.Reason), fsm.MaxReason)
	}
	for i := range f.Notes {
		f.Notes[i].Reason = redact.Shorten(strict.Text(f.Notes[i].Reason), fsm.MaxReason)
	}
	for i := range f.Chunks {
		f.Chunks[i] = strict.JSON(f.Chunks[i])
	}
	for i := range f.Lines {
		f.Lines[i].Text = strict.Text(f.Lines[i].Text)
	}
}

// unreturnable returns the secrets that the receiver of an output must not get.
func unreturnable(secrets *fsm.TaskSecrets) []string {
	own := slices.DeleteFunc(slices.Clone(secrets.Shared), func(x string) bool { return slices.Contains(secrets.Returnable, x) })
	return slices.Concat(secrets.Private, own)
}

// checkCallNames rejects a secret in a name. Names select queues, definitions and signals, so they must be stored unchanged.
func checkCallNames(calls []fsm.Call, secrets []string) error {
	for _, secret := range secrets {
		if secret = strings.TrimSpace(secret); len(secret) < minUnambiguousSecret {
			continue
		}
		for i := range calls {
			if c := &calls[i]; strings.Contains(c.Name, secret) || strings.Contains(c.Ref, secret) || strings.Contains(c.CompensatedBy, secret) {
				return badField("calls.name", "must not contain a secret; pass the secret as an argument")
			} else if strings.Contains(c.Key, secret) || strings.Contains(c.Domain, secret) {
				return badField("calls", "a key or a domain must not contain a secret, because it is stored unchanged")
			}
		}
	}
	return nil
}

// secretsOf returns the secrets that the sender of a report may have. It looks up the task only if the cluster has secrets.
func (n *Node) secretsOf(ctx context.Context, f *fsm.MaskedFields) (_ fsm.TaskSecrets, unknownTask bool, _ error) {
	v, _ := n.gate.Stale()
	if v.Index() > 0 {
		if !v.HasSecrets() {
			return fsm.TaskSecrets{}, false, nil
		}
		x, found := n.secretsAt(v, f)
		if found && (len(x.Private)+len(x.Shared) == 0 || f.Lease != 0 && v.HasSeen(f.Lease)) {
			return x, false, nil
		}
	}
	// Another node may have dispatched the task. This node may not have applied the lease yet, or a rotation before it.
	ctx, cancel := context.WithTimeout(ctx, defaultDeadline)
	defer cancel()
	v, err := n.gate.Linearizable(ctx)
	if err != nil || v.Index() == 0 {
		return fsm.TaskSecrets{}, false, err
	}
	x, found := n.secretsAt(v, f)
	return x, !found, nil
}

func (n *Node) secretsAt(v fsm.View, f *fsm.MaskedFields) (x fsm.TaskSecrets, found bool) {
	id := f.Task
	if id.Serial == 0 {
		if id, found = v.OpenTaskID(id.Exec, f.Ref); !found {
			return x, false
		}
	}
	x, found, err := v.TaskSecrets(id, f.Lease, n.deps.Secrets.Open)
	if err != nil { // losing the result would be worse
		n.deps.Log.Error("failed to decrypt a secret; the task's report is not fully masked", "task", id.String(), "err", err)
	}
	return x, found
}
