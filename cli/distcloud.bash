# Completion for bash. distcloud itself tells what may follow, from its table of commands.
_distcloud() {
	local word=${COMP_WORDS[COMP_CWORD]} offered kind words

	[[ $word != = ]] || word=
	offered=$(distcloud --complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)$'\n'
	kind=${offered%%$'\n'*} words=${offered#*$'\n'}
	# The drills in networks of their own are another program.
	case "${COMP_WORDS[*]:1:COMP_CWORD-1} " in
	"drill ") words+=$(distcloud drill --help 2>/dev/null | sed -n 's/.* distcloud drill \([a-z]*\) .*/\1/p') ;;
	"drill run "* | "drill check "*) kind=files words= ;;
	esac
	mapfile -t COMPREPLY < <(
		compgen -W "$words" -- "$word"
		[[ $kind != files ]] || compgen -f -- "$word"
		[[ $kind != directories ]] || compgen -d -- "$word"
	)
}
complete -o filenames -F _distcloud distcloud
