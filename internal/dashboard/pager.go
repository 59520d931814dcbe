package dashboard

import "strconv"

// pageRows is how many rows one page of a long list has.
const pageRows = 100

// A pager says which rows of a list a page shows. First and Last count from 1.
type pager struct {
	First, Last, Total uint64
	// Previous and Next are the addresses of the pages beside this one, or empty.
	Previous, Next string
}

// pageOf returns the rows that the parameter page asks for. A page that does not exist stands for the nearest one.
func pageOf[T any](q *request, all []T) ([]T, pager) {
	asked, _ := strconv.Atoi(q.Query.Get("page"))
	page := max(min(asked, (len(all)+pageRows-1)/pageRows), 1)
	first, end := (page-1)*pageRows, min(page*pageRows, len(all))
	p := pager{First: uint64(first + 1), Last: uint64(end), Total: uint64(len(all))}
	if page > 1 {
		p.Previous = q.With("page", strconv.Itoa(page-1))
	}
	if end < len(all) {
		p.Next = q.With("page", strconv.Itoa(page+1))
	}
	return all[first:end], p
}
