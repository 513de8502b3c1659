package rpc

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// DiffStates returns the change that leads from one control state to another; nil if only
// the version differs. The change shares its values with the states.
func DiffStates(from, to *ControlState) *StateChange {
	change := &StateChange{Values: &ControlState{}}
	change.Edges, change.EdgesGone = diffSorted(from.GetEdges(), to.GetEdges(), compareEdges)
	for i, e := range change.EdgesGone {
		change.EdgesGone[i] = &Edge{Incarnation: e.GetIncarnation()}
	}

	if version := to.GetSanctions().GetVersion(); version > from.GetSanctions().GetVersion() {
		change.SanctionsVersion = version
		change.Sanctions, change.SanctionsGone = DiffPatternSanctions(from.GetSanctions(), to.GetSanctions())
	}

	// Every other field that differs is sent whole.
	prev, next := from.ProtoReflect(), to.ProtoReflect()
	fields := next.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch name := f.Name(); {
		case name == "version": // always, because the receiver may not have been told the last one
		case name == "edges", name == "sanctions" && change.SanctionsVersion != 0, sameField(prev, next, f):
			continue
		}
		change.Fields = append(change.Fields, uint32(f.Number()))
		copyField(change.Values.ProtoReflect(), next, f)
	}

	onlyVersion := len(change.Fields) == 1
	if onlyVersion && len(change.Edges)+len(change.EdgesGone) == 0 && change.SanctionsVersion == 0 {
		return nil
	}
	return change
}

// DiffPatternSanctions returns the sanctions that are new or changed, and those that have ended.
func DiffPatternSanctions(from, to *PatternSanctions) (given, ended []*Sanction) {
	return diffSorted(from.GetSanctions(), to.GetSanctions(), CompareSanctions)
}

// ApplyTo returns the state after the change. It does not change state, and shares the
// unchanged parts with it.
func (c *StateChange) ApplyTo(state *ControlState) *ControlState {
	next := ShallowState(state)
	fields := next.ProtoReflect().Descriptor().Fields()
	for _, number := range c.GetFields() {
		if f := fields.ByNumber(protoreflect.FieldNumber(number)); f != nil { // otherwise it is a field of a newer version
			copyField(next.ProtoReflect(), c.GetValues().ProtoReflect(), f)
		}
	}

	next.Edges = patchSorted(next.GetEdges(), c.GetEdges(), c.GetEdgesGone(), compareEdges)
	if version := c.GetSanctionsVersion(); version != 0 {
		list := patchSorted(next.GetSanctions().GetSanctions(), c.GetSanctions(), c.GetSanctionsGone(), CompareSanctions)
		next.Sanctions = &PatternSanctions{Version: version, Sanctions: list}
	}
	return next
}

// ShallowState returns a copy that shares the values of all fields with state.
func ShallowState(state *ControlState) *ControlState {
	out := &ControlState{}
	for field, value := range state.ProtoReflect().Range {
		out.ProtoReflect().Set(field, value)
	}
	return out
}

func compareEdges(a, b *Edge) int { return cmp.Compare(a.GetIncarnation(), b.GetIncarnation()) }

func sameField(a, b protoreflect.Message, f protoreflect.FieldDescriptor) bool {
	if f.Message() != nil && !f.IsList() { // quick for a table that both share
		return proto.Equal(a.Get(f).Message().Interface(), b.Get(f).Message().Interface())
	}
	return a.Get(f).Equal(b.Get(f))
}

func copyField(to, from protoreflect.Message, f protoreflect.FieldDescriptor) {
	if from.Has(f) {
		to.Set(f, from.Get(f))
	} else {
		to.Clear(f)
	}
}

// diffSorted compares two lists that are sorted by their keys. put has the new and changed elements, and gone has the
// removed ones.
func diffSorted[M proto.Message](from, to []M, compare func(a, b M) int) (put, gone []M) {
	for len(from) > 0 && len(to) > 0 {
		switch order := compare(from[0], to[0]); {
		case order < 0:
			gone = append(gone, from[0])
			from = from[1:]
		case order > 0:
			put = append(put, to[0])
			to = to[1:]
		default:
			if !proto.Equal(from[0], to[0]) {
				put = append(put, to[0])
			}
			from, to = from[1:], to[1:]
		}
	}
	return append(put, to...), append(gone, from...)
}

// patchSorted applies the result of diffSorted. It does not change list.
func patchSorted[M any](list, put, gone []M, compare func(a, b M) int) []M {
	if len(put)+len(gone) == 0 {
		return list
	}

	list = slices.Clone(list)
	for _, m := range gone {
		if i, found := slices.BinarySearchFunc(list, m, compare); found {
			list = slices.Delete(list, i, i+1)
		}
	}
	for _, m := range put {
		if i, found := slices.BinarySearchFunc(list, m, compare); found {
			list[i] = m
		} else {
			list = slices.Insert(list, i, m)
		}
	}
	return list
}
