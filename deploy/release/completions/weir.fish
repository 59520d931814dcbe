# fish completion for weir. The binary reads the line so far from COMP_LINE.
complete -c weir -a '(COMP_LINE=(commandline -cp) weir)'
