package fsm

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// MaxEntityMethods limits the methods of one type, because each registration reads all of them.
const MaxEntityMethods = 1000

// entityType summarizes the definitions of a type's methods. It outlives them, so that the states stay masked. Its
// lists are sorted, and never changed in place.
type entityType struct {
	methods []string
	masked  []string // the maskedFields of all methods, and retired
	// retired has the fields that only deleted methods have masked. A field leaves this list when another method masks it.
	retired []string
}

func entityTypeFields(f *store.Codec, name *string, x *entityType) {
	store.Str(f, 1, name)
	store.Each(f, 2, &x.methods, store.Str)
	store.Each(f, 3, &x.masked, store.Str)
	store.Each(f, 4, &x.retired, store.Str)
}

func noEntityType(name string) *Rejection {
	return notFound("entity type ", quote(cut(name)), " not found; `pawl entity list` shows the registered types")
}

func (s *State) entityMasks(name string) []string {
	x, _ := s.entityTypes.Get(name)
	return x.masked
}

// entityTypeOf returns the entity type of a method, and "" for any other plan.
func (s *State) entityTypeOf(p *def.Plan) string {
	if !s.since(Interaction) {
		return ""
	}
	return p.Entity
}

// registeredEntityType returns entityTypeOf the highest version of a name, and whether the name is registered.
func (s *State) registeredEntityType(name string) (entity string, registered bool) {
	d, ok := s.lookup(name, 0)
	if !ok {
		return "", false
	}
	p, _ := s.plans.Get(d.plan)
	return s.entityTypeOf(p.compiled), true
}

func (s *State) isMethodName(name string) bool {
	entity, _ := s.registeredEntityType(name)
	return entity != ""
}

// refreshEntityType runs after a version of a definition was stored or deleted.
func (s *State) refreshEntityType(definition string) {
	dot := strings.LastIndexByte(definition, '.')
	if dot < 0 {
		return
	}
	name, changed := definition[:dot], definition[dot+1:]
	old, _ := s.entityTypes.Get(name)
	if !s.isMethodName(definition) && !slices.Contains(old.methods, changed) {
		return
	}
	x := entityType{retired: old.retired}
	for _, method := range sortedUnion(old.methods, []string{changed}) {
		for p := range s.functionVersions(join(name, ".", method), 1) { // all versions have the same settings
			x.methods, x.masked = append(x.methods, method), append(x.masked, p.Masked...)
		}
	}
	if len(x.methods) < len(old.methods) {
		x.retired = old.masked
	}
	x.retired = slices.DeleteFunc(slices.Clone(x.retired), func(field string) bool { return slices.Contains(x.masked, field) })
	x.masked = sortedUnion(x.masked, x.retired)
	s.entityTypes.Put(name, x)
}

func sortedUnion(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

func (c *RegisterFunction) validateEntity() *Rejection {
	if _, ok := def.MethodName(c.Entity, c.Name); !ok && c.Entity != "" {
		return badField("name", "must be ", quote(join(cut(c.Entity), ".METHOD")), ", where METHOD contains no dot")
	}
	return nil
}

// refuseMethodSwitch rejects the registration of a method as a plain function, and the reverse. It also stops the
// workers of SDKs without entities, which would ignore the state.
func (s *State) refuseMethodSwitch(c *RegisterFunction) *Rejection {
	switch entity, registered := s.registeredEntityType(c.Name); {
	case !registered || entity == c.Entity:
		return nil
	case entity == "":
		return reject(Conflict, "cannot register method ", quote(c.Name), ": a definition with that name is not a method; rename the method, or delete that definition")
	default:
		return reject(Conflict, "cannot register function ", quote(c.Name), ": it is a method of the entity type ", quote(entity),
			"; rename the function, or delete the method's definition")
	}
}

// registerMethod adds a version of a method.
func (s *State) registerMethod(c *RegisterFunction) (Result, *Rejection) {
	if p := s.startPolicy(c.Name); p != nil {
		return Result{}, reject(Conflict, "cannot register method ", quote(c.Name), ": policy ", quote(p.name), " names it as a workflow, but ", methodLimitAdvice)
	}
	if x, _ := s.entityTypes.Get(c.Entity); len(x.methods) >= MaxEntityMethods && !s.isMethodName(c.Name) {
		return Result{}, crowded(MaxEntityMethods, "methods of one entity type")
	}
	compiled, problems := s.compileAsked(def.MethodDefinition(c.Entity, c.Name, c.Version), def.Compile)
	if compiled == nil {
		return Result{}, Invalid(problems)
	}
	return s.putFunction(compiled, false)
}

const methodLimitAdvice = "only the entity's lock can limit the calls of a method; limit its steps instead"

// refuseMethodEdit rejects a definition that adds or removes pawl.entity, or that limits the starts of a method.
func (s *State) refuseMethodEdit(p *def.Plan) *Rejection {
	switch entity, _ := s.registeredEntityType(p.Name); {
	case s.functionMocks: // a test run copies the registered definitions
	case entity == "":
		return s.refuseUnregisteredMethod(p)
	case p.Entity != entity:
		return Invalid([]def.Problem{{Path: entityOptionPath, Message: join("must be ", quote(entity), ", because this definition is a method of that entity type")}})
	case p.Quota != nil:
		return Invalid([]def.Problem{{Path: "rateLimitConfig", Message: join("is not allowed, because ", methodLimitAdvice)}})
	}
	return nil
}

const entityOptionPath = "tasks[0].pawl.entity"

// refuseUnregisteredMethod rejects a method that no worker has registered, such as an inline definition.
func (s *State) refuseUnregisteredMethod(p *def.Plan) *Rejection {
	if s.entityTypeOf(p) == "" || s.functionMocks {
		return nil
	}
	return Invalid([]def.Problem{{Path: entityOptionPath, Message: "only the registration of a worker can set it; serve the entity, and call its method by name"}})
}
