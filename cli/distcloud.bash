# Completion for bash: the commands and options that distcloud --help lists.
_distcloud() {
	local word=${COMP_WORDS[COMP_CWORD]} last=${COMP_WORDS[COMP_CWORD-1]} command= words i

	for ((i = 1; i < COMP_CWORD; i++)); do
		case ${COMP_WORDS[i]} in
		-*) [[ $(LC_ALL=C distcloud --help "${COMP_WORDS[i]}" 2>&1) != *"requires an argument"* ]] || ((i++)) ;;
		*) command+="${COMP_WORDS[i]} " ;;
		esac
	done
	case "$command,$last" in
	*,-c | *,--config | check\ ,* | format\ ,* | why\ ,* | rescue\ * | catalog\ save\ ,* | catalog\ verify\ ,* |\
		catalog\ restore\ ,* | file\ show\ ,* | file\ recover\ ,* | drill\ run\ ,* | drill\ check\ ,* |\
		durability\ set\ ,* | durability\ show\ ,* | durability\ takeover\ ,* | nbd\ ?*,[!-]*)
		mapfile -t COMPREPLY < <(compgen -f -- "$word")
		return
		;;
	snapshot\ [a-z]* | clone\ *)
		if [[ $last = --every ]]; then
			words="hour day"
		elif [[ $word != -* ]]; then
			mapfile -t COMPREPLY < <(compgen -f -- "$word")
			return
		fi
		;;
	*,--data | *,--mount | disk\ add\ ,* | disk\ replace\ *)
		if [[ $word != -* ]]; then
			mapfile -t COMPREPLY < <(compgen -d -- "$word")
			return
		fi
		;;
	durability\ set\ *,*) words="local default" ;;
	drill\ ,*) words=$(distcloud drill --help | sed -n 's/.* distcloud drill \([a-z]*\) .*/\1/p') ;;
	*) words=$(distcloud --help | sed -n "s/^  $command\([a-z-]*\) .*/\1/p") ;;
	esac
	[[ $word != -* ]] || words=$({ distcloud --help; [[ -z $command || $command = drill* && ! $command =~ now|schedule ]] || distcloud $command --help; } 2>/dev/null | grep -o -- '--[a-z-]*' | sort -u)
	mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
}
complete -o filenames -F _distcloud distcloud
