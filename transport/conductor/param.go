package conductor

import (
	"net/url"
	"strconv"
	"strings"
)

// sort is what a parameter of the query takes.
type sort uint8

const (
	aText   sort = iota
	aNumber      // an integer from param.least to param.most
	aFlag        // true or false, in any case; neither when param.absent is empty
	aList        // of texts: repeated, or with commas
)

// param is a parameter of the query.
type param struct {
	name     string
	sort     sort
	absent   string // what holds when it is not given
	required bool
	least    int64
	most     int64
	// message is what Conductor says of a number above most; empty for our own words.
	message string
}

func text(name string) param { return param{name: name} }

func needed(name string) param { return param{name: name, required: true} }

func flag(name string, absent bool) param {
	return param{name: name, sort: aFlag, absent: strconv.FormatBool(absent)}
}

func number(name string, absent, least, most int64) param {
	return param{name: name, sort: aNumber, absent: strconv.FormatInt(absent, 10), least: least, most: most}
}

func list(name string) param { return param{name: name, sort: aList} }

// values are the parameters of a call, checked.
type values struct {
	texts   map[string]string
	numbers map[string]int64
	flags   map[string]bool
	lists   map[string][]string
}

// queryOf gives the parameters of an address. A semicolon is a character like others, and
// what cannot be read is refused: a search without its conditions finds everything.
func queryOf(u *url.URL) (url.Values, error) {
	values, err := url.ParseQuery(strings.ReplaceAll(u.RawQuery, ";", "%3B"))
	if err != nil {
		return nil, badRequest("The query cannot be read: " + err.Error())
	}
	return values, nil
}

// parse reads the parameters of a query. Those that are not known are passed over, and an
// empty one is an absent one: clients send both.
func parse(params []param, query url.Values) (v values, err error) {
	if len(params) == 0 {
		return v, nil
	}
	v = values{texts: map[string]string{}, numbers: map[string]int64{}, flags: map[string]bool{}, lists: map[string][]string{}}
	for i := range params {
		p := &params[i]
		given := query.Get(p.name)
		if given == "" {
			given = p.absent
		}
		if given == "" && p.required {
			return v, badRequest("Required request parameter '" + p.name + "' is not present")
		}
		switch p.sort {
		case aText:
			v.texts[p.name] = given
		case aNumber:
			v.numbers[p.name], err = p.number(given)
		case aFlag:
			switch strings.ToLower(given) {
			case "true", "false":
				v.flags[p.name] = strings.EqualFold(given, "true")
			case "":
			default:
				err = badRequest(p.name + ": found " + strconv.Quote(given) + ", want true or false")
			}
		case aList:
			for _, one := range query[p.name] {
				for part := range strings.SplitSeq(one, ",") {
					if part = strings.TrimSpace(part); part != "" {
						v.lists[p.name] = append(v.lists[p.name], part)
					}
				}
			}
		}
		if err != nil {
			return v, err
		}
	}
	return v, nil
}

func (p *param) number(given string) (int64, error) {
	n, err := strconv.ParseInt(given, 10, 64)
	switch {
	case err == nil && n >= p.least && n <= p.most:
		return n, nil
	case err == nil && n > p.most && p.message != "":
		return 0, badRequest(p.message)
	}
	return 0, badRequest(p.name + ": found " + strconv.Quote(given) + ", want an integer from " +
		strconv.FormatInt(p.least, 10) + " to " + strconv.FormatInt(p.most, 10))
}
