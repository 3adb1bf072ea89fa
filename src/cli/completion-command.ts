/** `weir completion bash|zsh|fish`: a shell completion script, generated from the tree of commands. */
import type { Command } from "commander";
import { invalidValue } from "../base/trouble.ts";

interface Node {
  /** The command's path: "" for the program itself, or for example "topic create" for a nested subcommand. */
  readonly path: string;
  readonly subcommands: readonly { readonly name: string; readonly description: string }[];
  readonly options: readonly { readonly name: string; readonly description: string }[];
}

export function listNodes(command: Command, path = ""): readonly Node[] {
  const subcommands = command.commands.map((each) => ({ name: each.name(), description: each.description() }));
  const options = command.options.flatMap(({ long, description, hidden }) =>
    long === undefined || long === null || hidden ? [] : [{ name: long, description }],
  );
  const here = { path, subcommands, options: [...options, { name: "--help", description: "show help" }] };
  return [here, ...command.commands.flatMap((each) => listNodes(each, `${path} ${each.name()}`.trim()))];
}

/** Returns the completion script for a shell. Throws the Trouble "usage" for an unknown shell. */
export function renderCompletion(program: Command, shell: string): string {
  const nodes = listNodes(program);
  if (shell === "bash") return renderBash(nodes);
  if (shell === "zsh") return `autoload -U +X bashcompinit && bashcompinit\n${renderBash(nodes)}`;
  if (shell === "fish") return renderFish(nodes);
  throw invalidValue("<shell>", shell, "use bash, zsh or fish");
}

function renderBash(nodes: readonly Node[]): string {
  const subcommandCases = nodes
    .filter(({ subcommands }) => subcommands.length > 0)
    .map(({ path, subcommands }) => `      "${path}") subcommands="${subcommands.map(({ name }) => name).join(" ")}" ;;`);
  const optionCases = nodes.map(({ path, options }) => `    "${path}") words="${options.map(({ name }) => name).join(" ")}" ;;`);
  return `# weir completion bash
_weir() {
  local current="\${COMP_WORDS[COMP_CWORD]}" path="" subcommands="" words="" index word
  COMPREPLY=()
  for ((index = 1; index <= COMP_CWORD; index++)); do
    subcommands=""
    case "$path" in
${subcommandCases.join("\n")}
    esac
    word="\${COMP_WORDS[index]}"
    if [[ $index -lt $COMP_CWORD && " $subcommands " == *" $word "* ]]; then path="\${path:+$path }$word"; fi
  done
  case "$path" in
${optionCases.join("\n")}
  esac
  if [[ "$current" == -* ]]; then
    COMPREPLY=($(compgen -W "$words" -- "$current"))
  elif [[ -n "$subcommands" ]]; then
    COMPREPLY=($(compgen -W "$subcommands" -- "$current"))
  else
    COMPREPLY=($(compgen -f -- "$current"))
  fi
}
complete -F _weir weir
`;
}

const quoteFish = (text: string): string => `'${text.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;

function renderFish(nodes: readonly Node[]): string {
  const lines = nodes.flatMap(({ path, subcommands, options }) => {
    const names = subcommands.map(({ name }) => name).join(" ");
    const seen = path.split(" ").filter((word) => word !== "");
    const inside = seen.map((word) => `__fish_seen_subcommand_from ${word}`);
    const subcommandCondition = [...inside, ...(names === "" ? [] : [`not __fish_seen_subcommand_from ${names}`])].join("; and ");
    const optionCondition = inside.length === 0 ? "__fish_use_subcommand" : inside.join("; and ");
    return [
      ...subcommands.map(
        ({ name, description }) => `complete -c weir -f -n ${quoteFish(subcommandCondition)} -a ${name} -d ${quoteFish(description)}`,
      ),
      ...options.map(
        ({ name, description }) => `complete -c weir -n ${quoteFish(optionCondition)} -l ${name.slice(2)} -d ${quoteFish(description)}`,
      ),
    ];
  });
  return `# weir completion fish\n${lines.join("\n")}\n`;
}
