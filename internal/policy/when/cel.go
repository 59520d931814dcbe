package when

import (
	"fmt"
	"reflect"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/functions"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
)

// evaluate has CEL evaluate an expression.
func evaluate(p cel.Program, in Input) (bool, error) {
	out, _, err := p.Eval(&activation{attributeMap{in}})
	if err != nil {
		return false, err
	}
	holds, ok := out.(types.Bool)
	if !ok {
		return false, errType
	}
	return bool(holds), nil
}

// An activation gives CEL the variable attr and the function inList.
type activation struct{ attributes attributeMap }

var _ cel.Activation = (*activation)(nil)

func (a *activation) ResolveName(name string) (any, bool) {
	if name != attributes {
		return nil, false
	}
	return a.attributes, true
}

func (a *activation) Parent() cel.Activation { return nil }

func (a *activation) ResolveFunction(name string) (functions.LateBoundOp, bool) {
	if name != inList {
		return nil, false
	}
	return func(_ string, args ...ref.Val) ref.Val {
		list, ok1 := args[0].(types.String)
		text, ok2 := args[1].(types.String)
		if !ok1 || !ok2 {
			return types.NewErr("inList wants two strings")
		}
		return types.Bool(a.attributes.in.InList(string(list), string(text)))
	}, true
}

// An attributeMap is a request's attributes as a map of CEL. An absent attribute reads
// "", and only "name in attr" tells it from an attribute that is there: requests have no
// empty values.
type attributeMap struct{ in Input }

var _ traits.Mapper = attributeMap{}

func (m attributeMap) Get(key ref.Val) ref.Val {
	name, ok := key.(types.String)
	if !ok {
		return types.MaybeNoSuchOverloadErr(key)
	}
	return types.String(m.in.Lookup(string(name)))
}

func (m attributeMap) Find(key ref.Val) (ref.Val, bool) {
	v := m.Get(key)
	return v, !types.IsUnknownOrError(v)
}

func (m attributeMap) Contains(key ref.Val) ref.Val {
	name, ok := key.(types.String)
	if !ok {
		return types.MaybeNoSuchOverloadErr(key)
	}
	return types.Bool(m.in.Lookup(string(name)) != "")
}

// The methods below complete the interface of a CEL map and have no use here: Compile
// refuses expressions that use attr as a whole.

func (m attributeMap) ConvertToNative(t reflect.Type) (any, error) {
	return nil, fmt.Errorf("attr is no %v", t)
}
func (m attributeMap) ConvertToType(ref.Type) ref.Val {
	return types.NewErr("attr cannot be converted")
}
func (m attributeMap) Equal(ref.Val) ref.Val     { return types.False }
func (m attributeMap) Type() ref.Type            { return types.MapType }
func (m attributeMap) Value() any                { return m }
func (m attributeMap) Size() ref.Val             { return types.IntZero }
func (m attributeMap) Iterator() traits.Iterator { return noAttributes{} }

// noAttributes is an iterator without elements.
type noAttributes struct{ ref.Val }

func (noAttributes) HasNext() ref.Val { return types.False }
func (noAttributes) Next() ref.Val    { return types.NewErr("attr cannot be walked") }
