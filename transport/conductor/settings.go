package conductor

import (
	"iter"
	"net/http"

	"github.com/pawlhq/pawl/fsm"
)

// NamedValue is a variable of the environment, or the name of a secret.
type NamedValue struct {
	Name  string `json:"name"`
	Value string `json:"value,omitempty"`
	Tags  []Tag  `json:"tags"`
}

func settingRoutes() []route {
	return []route{
		{method: "PUT", path: "/secrets/{key}", about: "Set a secret", does: reads((*API).putSecret)},
		{method: "GET", path: "/secrets/{key}", about: "Always fails: secret values cannot be read", does: does((*API).getSecret), tells: plain("")},
		{method: "GET", path: "/secrets/{key}/exists", about: "Check whether a secret exists", does: does((*API).secretExists), tells: true},
		{method: "DELETE", path: "/secrets/{key}", about: "Delete a secret", does: does((*API).deleteSecret)},
		{method: "GET", path: "/secrets", about: "List the names of secrets", does: does((*API).secretNames), tells: []string{}},
		{method: "POST", path: "/secrets", about: "List the names of secrets", does: does((*API).secretNames), tells: []string{}},
		{method: "GET", path: "/secrets-v2", about: "List secrets by name", does: does((*API).secrets), tells: []NamedValue{}},
		{method: "GET", path: "/secrets/v2", about: "List secrets by name", does: does((*API).secrets), tells: []NamedValue{}},
		{method: "PUT", path: "/environment/{key}", about: "Set an environment variable", does: reads((*API).putVariable)},
		{method: "GET", path: "/environment/{key}", about: "Get an environment variable", does: does((*API).getVariable), tells: plain("")},
		{method: "DELETE", path: "/environment/{key}", about: "Delete an environment variable", does: does((*API).deleteVariable), tells: plain("")},
		{method: "GET", path: "/environment", about: "List environment variables", does: does((*API).environment), tells: []NamedValue{}},
	}
}

func (a *API) putSecret(c *call, value Line) (any, error) {
	if value == "" {
		return nil, badRequest("value is required")
	}
	_, err := a.change(c, &fsm.PutSecret{Name: c.path["key"], Value: string(value)})
	return empty{}, err
}

func (a *API) getSecret(c *call) (any, error) {
	names, err := a.named(c, fsm.View.Secrets)
	if err != nil {
		return nil, err
	}
	for _, s := range names {
		if s.Name == c.path["key"] {
			return nil, &refusal{status: http.StatusForbidden, message: "Only workers receive secret values: use ${workflow.secrets." + s.Name + "} in the input of a task"}
		}
	}
	return nil, notFound("No such secret: " + c.path["key"])
}

func (a *API) secretExists(c *call) (any, error) {
	names, err := a.named(c, fsm.View.Secrets)
	for _, s := range names {
		if s.Name == c.path["key"] {
			return true, nil
		}
	}
	return false, err
}

func (a *API) deleteSecret(c *call) (any, error) {
	_, err := a.change(c, &fsm.DeleteSecret{Name: c.path["key"]})
	return empty{}, err
}

func (a *API) secretNames(c *call) (any, error) {
	all, err := a.named(c, fsm.View.Secrets)
	found := []string{}
	for _, s := range all {
		found = append(found, s.Name)
	}
	return found, err
}

func (a *API) secrets(c *call) (any, error) { return a.named(c, fsm.View.Secrets) }

func (a *API) environment(c *call) (any, error) { return a.named(c, fsm.View.Environment) }

// named lists settings, in the order of their names.
func (a *API) named(c *call, list func(fsm.View) iter.Seq[fsm.SettingInfo]) ([]NamedValue, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	all := []NamedValue{}
	for x := range list(v) {
		all = append(all, NamedValue{Name: x.Name, Value: x.Value, Tags: []Tag{}})
	}
	return all, nil
}

func (a *API) putVariable(c *call, value Line) (any, error) {
	_, err := a.change(c, &fsm.PutVariable{Name: c.path["key"], Value: string(value)})
	return empty{}, err
}

func (a *API) getVariable(c *call) (any, error) {
	all, err := a.named(c, fsm.View.Environment)
	if err != nil {
		return nil, err
	}
	for _, x := range all {
		if x.Name == c.path["key"] {
			return plain(x.Value), nil
		}
	}
	return nil, notFound("No such variable: " + c.path["key"])
}

// deleteVariable answers with the value that the variable had.
func (a *API) deleteVariable(c *call) (any, error) {
	value, err := a.getVariable(c)
	if err != nil {
		return nil, err
	}
	_, err = a.change(c, &fsm.DeleteVariable{Name: c.path["key"]})
	return value, err
}
