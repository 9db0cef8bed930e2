"""Completion for bash, zsh and fish, from a program's commands. Pure."""

from collections.abc import Iterable

from command_tree import Command, Option

SCRIPT = """\
# bash completion for {name}(1), made from its own --help.
_{name}() {{
  local word=${{COMP_WORDS[COMP_CWORD]}} before=${{COMP_WORDS[COMP_CWORD - 1]}} path={name}
  local words="" options="" i
  # `--output=json` comes as three words.
  [ "$word" = = ] && word=""
  [ "$before" = = ] && before=${{COMP_WORDS[COMP_CWORD - 2]}}
  for ((i = 1; i < COMP_CWORD; ++i)); do
    case "$path ${{COMP_WORDS[i]}}" in
      {paths}) path="$path ${{COMP_WORDS[i]}}" ;;
    esac
  done
  COMPREPLY=()
  case "$path $before" in
{values}
  esac
  case $path in
{words}
  esac
  [[ $word == -* ]] && words=$options
  COMPREPLY=($(compgen -W "$words" -- "$word"))
}}
complete -o default -F _{name} {name}
"""


def _names(options: Iterable[Option]) -> list[str]:
    return [name for option in options for name in option.names if name.startswith("--")]


def _case(pattern: str, action: str) -> str:
    return f"    {pattern}) {action} ;;"


def bash(program: Command) -> str:
    """Words that are no command and no option are taken for names of files, as are most options' values."""
    _, *below = program.spellings()
    values, words = [], []
    for command in (*below, program):
        path = " ".join(command.path)
        # The program's own options are understood behind each command, too.
        place = '*" ' if command is program else f'"{path} '
        for option in command.options:
            if option.value:
                offer = f'COMPREPLY=($(compgen -W "{" ".join(option.choices)}" -- "$word")); return'
                values += [_case(f'{place}{name}"', offer if option.choices else "return") for name in option.names]
        verbs = " ".join(each.path[-1] for each in command.commands)
        options = " ".join(dict.fromkeys([*_names(command.options), *_names(program.options)]))
        words.append(_case(f'"{path}"', f'words="{verbs}" options="{options}"'))
    paths = "|".join(f'"{" ".join(command.path)}"' for command in below)
    return SCRIPT.format(name=program.path[0], paths=paths, values="\n".join(values), words="\n".join(words))


ZSH = """\
#compdef {name}
# zsh completion for {name}(1), made from its own --help.
_{name}() {{
  local place={name} i
  local -a verbs options
  for ((i = 2; i < CURRENT; ++i)); do
    case "$place ${{words[i]}}" in
      ({paths}) place="$place ${{words[i]}}" ;;
    esac
  done
  case "$place ${{words[CURRENT - 1]}}" in
{values}
  esac
  case $place in
{words}
  esac
  if [[ ${{words[CURRENT]}} == -* ]]; then
    _describe -o option options
  elif ((${{#verbs}})); then
    _describe command verbs
  else
    _files
  fi
}}
_{name} "$@"
"""

FISH = """\
# fish completion for {name}(1), made from its own --help.
function __{name}_at
  set -l place {name}
  set -l words (commandline -opc)
  for word in $words[2..-1]
    if contains -- "$place $word" {paths}
      set place "$place $word"
    end
  end
  test "$place" = "$argv"
end
{lines}
"""


def _quoted(text: str) -> str:
    """For zsh and fish alike."""
    return "'" + text.replace("'", "'\\''") + "'"


def _described(names: Iterable[tuple[str, str]]) -> str:
    return " ".join(_quoted(f"{name}:{text}") for name, text in names)


def _zsh_case(pattern: str, action: str) -> str:
    return f"    ({pattern}) {action} ;;"


def zsh(program: Command) -> str:
    _, *below = program.spellings()
    values, words = [], []
    for command in (*below, program):
        path = " ".join(command.path)
        place = '*" ' if command is program else f'"{path} '
        for option in command.options:
            if option.value:
                action = f"compadd {' '.join(option.choices)}; return" if option.choices else "_files; return"
                values += [_zsh_case(f'{place}{name}"', action) for name in option.names]
        options = {name: option.text for option in (*program.options, *command.options) for name in _names([option])}
        verbs = _described((each.path[-1], each.text) for each in command.commands)
        words.append(_zsh_case(f'"{path}"', f"verbs=({verbs}) options=({_described(options.items())})"))
    paths = "|".join(f'"{" ".join(command.path)}"' for command in below)
    return ZSH.format(name=program.path[0], paths=paths, values="\n".join(values), words="\n".join(words))


def fish(program: Command) -> str:
    name = program.path[0]
    _, *below = program.spellings()
    lines = []
    for command in (program, *below):
        path = " ".join(command.path)
        # The program's own options are understood behind each command, too.
        condition = "" if command is program else f" -n '__{name}_at {path}'"
        for option in command.options:
            value = f" -x -a {_quoted(' '.join(option.choices))}" if option.choices else " -r" if option.value else ""
            lines += [f"complete -c {name}{condition} -l {long.removeprefix('--')} -d {_quoted(option.text)}{value}"
                      for long in _names([option])]
        lines += [f"complete -c {name} -f -n '__{name}_at {path}' -a {each.path[-1]} -d {_quoted(each.text)}"
                  for each in command.commands]
    paths = " ".join(_quoted(" ".join(command.path)) for command in below)
    return FISH.format(name=name, paths=paths, lines="\n".join(lines))
