package detect

import "math"

// The size of the model.
const (
	modelTrees  = 16
	modelDepth  = 7
	modelWindow = 120 // rounds after which the masses are renewed
)

// A point is the figures of a round, each as a value from 0 to 1.
type point [modelled]float64

// pointOf puts each figure at a half if it is the usual one, and at the ends if it is 32 times more or less.
func pointOf(f *figures, u *usual, now int64) (p point) {
	for i := range p {
		p[i] = min(max(0.5+math.Log2((f[i]+0.1)/(u.Domain[i].at(now)+0.1))/10, 0), 1)
	}
	p[deniedShare] = f[deniedShare]
	return p
}

// A model is an ensemble of half-space trees (Tan, Ting and Liu, IJCAI 2011). Each tree halves the space at random.
// A point is unusual if few points of the last window fell into its parts.
type model struct {
	trees   [modelTrees][1 << (modelDepth + 1)]treeNode // the children of node i are 2i and 2i+1
	learned int
	typical mean // of the logarithm of the mass
}

type treeNode struct {
	figure         uint8
	split          float32
	mass, counting uint8 // points in the last window, and in this one
}

func newModel() *model {
	m, state := &model{}, uint64(1)
	random := func() float64 { // Knuth's linear congruential generator: every Detector has the same trees
		state = state*6364136223846793005 + 1442695040888963407
		return float64(state>>11) / (1 << 53)
	}
	for t := range m.trees {
		var low, high point
		for i := range low {
			centre := random()
			reach := max(centre, 1-centre)
			low[i], high[i] = centre-reach, centre+reach
		}
		var grow func(node int, low, high point)
		grow = func(node int, low, high point) {
			if node >= 1<<modelDepth {
				return
			}
			i := int(random() * modelled)
			middle := (low[i] + high[i]) / 2
			m.trees[t][node] = treeNode{figure: uint8(i), split: float32(middle)}
			left, right := high, low
			left[i], right[i] = middle, middle
			grow(2*node, low, left)
			grow(2*node+1, right, high)
		}
		grow(1, low, high)
	}
	return m
}

// walk visits the nodes of every tree that hold p.
func (m *model) walk(p *point, visit func(n *treeNode, depth int)) {
	for t := range m.trees {
		for node, depth := 1, 0; depth <= modelDepth; depth++ {
			n := &m.trees[t][node]
			visit(n, depth)
			if node *= 2; p[n.figure] >= float64(n.split) {
				node++
			}
		}
	}
}

func (m *model) mass(p *point) (sum float64) {
	m.walk(p, func(n *treeNode, depth int) { sum += float64(int(n.mass) << depth) })
	return math.Log1p(sum)
}

func (m *model) ready() bool { return m.typical.Count > 0 }

// score is 0 for a point among as many others as usual, and nears 1 as they get fewer. It is 0 until m is ready.
func (m *model) score(p *point) float64 {
	if !m.ready() {
		return 0
	}
	return max(1-math.Exp(m.mass(p)-m.typical.Value), 0)
}

func (m *model) learn(p *point) {
	if m.learned >= modelWindow {
		m.typical.add(m.mass(p), modelWindow)
	}
	m.walk(p, func(n *treeNode, _ int) { n.counting++ })
	if m.learned++; m.learned%modelWindow != 0 {
		return
	}
	for t := range m.trees {
		for i := range m.trees[t] {
			n := &m.trees[t][i]
			n.mass, n.counting = n.counting, 0
		}
	}
}
