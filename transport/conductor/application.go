package conductor

import (
	"cmp"
	"crypto/rand"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// Application is an account. Its id is the account's name, and its name is the account's description,
// because Conductor's clients can rename an application.
type Application struct {
	ID         string `json:"id"`
	Name       string `json:"name"`
	CreatedBy  string `json:"createdBy"`
	UpdatedBy  string `json:"updatedBy"`
	CreateTime int64  `json:"createTime"`
	UpdateTime int64  `json:"updateTime"`
	Tags       []Tag  `json:"tags"`
}

// ApplicationRequest creates or renames an application.
type ApplicationRequest struct {
	Name string `json:"name"`
}

// Confirmation is the response to a change without a result. The Go SDK fails on an empty body.
type Confirmation struct {
	Message string `json:"message"`
}

func applicationRoutes() []route {
	const one = "/applications/{id}"
	changeTags := func(change func(old, given []Tag) []Tag) action {
		return reads(func(a *API, c *call, tags OneOrMany) (any, error) { return empty{}, a.tagApplication(c, tags, change) })
	}
	return []route{
		{method: "GET", path: "/applications", about: "List applications, which are Pawl's accounts", does: does((*API).listApplications), tells: []Application{}},
		{method: "POST", path: "/applications", about: "Create an application without any permission", does: reads((*API).createApplication), tells: Application{}},
		{method: "GET", path: one, about: "Get an application", does: does((*API).getApplication), tells: Application{}},
		{method: "PUT", path: one, about: "Rename an application", does: reads((*API).renameApplication), tells: Application{}},
		{method: "DELETE", path: one, about: "Delete an application with its access keys and grants", does: does((*API).deleteApplication), tells: Confirmation{}},
		{method: "GET", path: one + "/tags", about: "Get the tags of an application", does: does((*API).applicationTags), tells: []Tag{}},
		{method: "PUT", path: one + "/tags", about: "Add tags to an application", does: changeTags(withTags)},
		{method: "DELETE", path: one + "/tags", about: "Remove tags from an application", does: changeTags(withoutTags)},
	}
}

func applicationOf(account access.Account) Application {
	tags := make([]Tag, len(account.Tags))
	for i, t := range account.Tags {
		tags[i] = Tag{Key: t.Key, Value: Text(t.Value), Type: metadataTag}
	}
	return Application{
		ID: account.Name, Name: cmp.Or(account.Description, account.Name), Tags: tags,
		CreatedBy: string(account.CreatedBy), UpdatedBy: string(account.UpdatedBy), CreateTime: account.Created, UpdateTime: account.Updated,
	}
}

func noApplication(id string) error { return notFound("No such application: " + strconv.Quote(id)) }

// account returns the current access rules, and the account of an application.
func (a *API) account(c *call, id string) (*access.Rules, access.Account, error) {
	rs, err := a.deps.Gate.Rules(c.ctx)
	if err != nil {
		return nil, access.Account{}, err
	}
	account, ok := rs.Account(id)
	if !ok {
		return rs, account, noApplication(id)
	}
	return rs, account, nil
}

// reduceAccess proposes a change that removes permissions, and waits until the other nodes enforce it.
func (a *API) reduceAccess(c *call, body fsm.Body) error {
	out, err := a.change(c, body)
	if err != nil {
		return err
	}
	if pending := a.deps.Changes.AwaitMembers(c.ctx, out.Position.Index); len(pending) > 0 {
		c.warn([]string{"these nodes have not applied the change yet: " + strings.Join(pending, ", ")})
	}
	return nil
}

func (a *API) listApplications(c *call) (any, error) {
	rs, err := a.deps.Gate.Rules(c.ctx)
	if err != nil {
		return nil, err
	}
	list := make([]Application, len(rs.Accounts))
	for i, account := range rs.Accounts {
		list[i] = applicationOf(account)
	}
	return list, nil
}

func (a *API) getApplication(c *call) (any, error) {
	_, account, err := a.account(c, c.path["id"])
	return applicationOf(account), err
}

func (r ApplicationRequest) check() error {
	if strings.TrimSpace(r.Name) == "" || len(r.Name) > fsm.MaxDescription {
		return badRequest("name: must have 1 to " + strconv.Itoa(fsm.MaxDescription) + " bytes, and must not be blank")
	}
	return nil
}

var accountNameSeparators = regexp.MustCompile(`[^a-z0-9]+`)

// newAccountName derives a readable id from the name of an application. The random suffix lets several
// applications have the same name, as in Conductor.
func newAccountName(name string) string {
	const maxPrefix, suffixLength = 40, 10
	prefix := accountNameSeparators.ReplaceAllString(strings.ToLower(name), "-")
	prefix = strings.Trim(prefix[:min(len(prefix), maxPrefix)], "-")
	return cmp.Or(prefix, "app") + "-" + strings.ToLower(rand.Text()[:suffixLength])
}

func (a *API) createApplication(c *call, r ApplicationRequest) (any, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	return a.putApplication(c, &fsm.PutAccount{Account: access.Account{Name: newAccountName(r.Name), Description: r.Name}, CreateOnly: true})
}

func (a *API) renameApplication(c *call, r ApplicationRequest) (any, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	_, account, err := a.account(c, c.path["id"])
	if err != nil {
		return nil, err
	}
	account.Description = r.Name
	return a.putApplication(c, &fsm.PutAccount{Account: account, UpdateOnly: true, KeepStatus: true})
}

// putApplication applies a change and returns the stored application. The response must not fail after the
// change has succeeded, so it uses the local rules instead of a linearizable read.
func (a *API) putApplication(c *call, put *fsm.PutAccount) (any, error) {
	if _, err := a.change(c, put); err != nil {
		return nil, err
	}
	if stored, ok := a.deps.Gate.LocalRules(c.ctx).Account(put.Account.Name); ok {
		return applicationOf(stored), nil
	}
	return applicationOf(put.Account), nil
}

func (a *API) deleteApplication(c *call) (any, error) {
	return Confirmation{"The application was deleted"}, a.reduceAccess(c, &fsm.DeleteAccount{Name: c.path["id"]})
}

// metadataTag is the only type of tag that an application can have.
const metadataTag = "METADATA"

// taggedAccount returns the account for a tag route. The tests of Conductor's Go SDK require these routes to
// succeed for an unknown application, so that case is only a warning.
func (a *API) taggedAccount(c *call) (account access.Account, found bool, err error) {
	rs, err := a.deps.Gate.Rules(c.ctx)
	if err != nil {
		return account, false, err
	}
	if account, found = rs.Account(c.path["id"]); !found {
		c.warn([]string{noApplication(c.path["id"]).Error()})
	}
	return account, found, nil
}

func (a *API) applicationTags(c *call) (any, error) {
	account, _, err := a.taggedAccount(c)
	return applicationOf(account).Tags, err
}

func (a *API) tagApplication(c *call, given OneOrMany, change func(old, given []Tag) []Tag) error {
	tags := make([]Tag, len(given))
	for i, raw := range given {
		if err := decodeBody(raw, &tags[i]); err != nil {
			return err
		}
		if t := tags[i].Type; t != "" && t != metadataTag {
			return badRequest("type: found " + strconv.Quote(t) + ", want " + metadataTag)
		}
	}
	account, found, err := a.taggedAccount(c)
	if !found {
		return err
	}
	var stored []access.Tag
	for _, t := range change(applicationOf(account).Tags, tags) {
		stored = append(stored, access.Tag{Key: t.Key, Value: string(t.Value)})
	}
	if slices.Equal(stored, account.Tags) {
		return nil
	}
	account.Tags = stored
	_, err = a.change(c, &fsm.PutAccount{Account: account, UpdateOnly: true, KeepStatus: true})
	return err
}
