# bash completion for weir. The binary reads the line so far from COMP_LINE.
complete -o default -C weir weir
