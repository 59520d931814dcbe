package document

var ParseRate = parseRate
