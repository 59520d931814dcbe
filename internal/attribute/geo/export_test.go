package geo

func (d *Database) Refresh() { d.refresh() }
