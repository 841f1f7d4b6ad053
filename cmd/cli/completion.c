/* `flotilla completion`: scripts for bash, zsh and fish. They know no command: at each Tab they ask
 * the binary, so they are never out of date. `flotilla completion candidates -- WORD... PARTIAL`
 * answers with a line for each candidate, "word<TAB>help", or with the one line ":files" or
 * ":directories", which the shell lists better by itself. */
#include <stdio.h>

#include "cmd/cli/cli.h"
#include "cmd/commands.h"
#include "program/common.h"

static const char bash_script[] =
    "# Completion of flotilla for bash.\n"
    "_flotilla() {\n"
    "    local word words=() partial=${COMP_WORDS[COMP_CWORD]} found\n"
    "    # bash makes three words of --name=value.\n"
    "    for word in \"${COMP_WORDS[@]:1:COMP_CWORD-1}\"; do\n"
    "        [[ $word == = ]] || words+=(\"$word\")\n"
    "    done\n"
    "    [[ $partial != = ]] || partial=\n"
    "    mapfile -t found < <(\"${1/#\\~/$HOME}\" completion candidates -- \"${words[@]}\" "
    "\"$partial\")\n"
    "    case ${found[0]-} in\n"
    "    :files) compopt -o default ;;\n"
    "    :directories) compopt -o dirnames ;;\n"
    "    *) COMPREPLY=(\"${found[@]%%$'\\t'*}\") ;;\n"
    "    esac\n"
    "}\n"
    "complete -F _flotilla flotilla\n";

static const char zsh_script[] =
    "#compdef flotilla\n"
    "_flotilla() {\n"
    "    local -a found\n"
    "    found=(${(f)\"$(${~words[1]} completion candidates -- \"${(@Q)words[2,CURRENT-1]}\" "
    "\"$PREFIX\")\"})\n"
    "    case $found[1] in\n"
    "    :files) compset -P '--*='; _files ;;\n"
    "    :directories) compset -P '--*='; _files -/ ;;\n"
    "    *) found=(\"${(@)found/$'\\t'/:}\"); _describe flotilla found ;;\n"
    "    esac\n"
    "}\n"
    "# Loaded from $fpath at the first Tab, or sourced.\n"
    "if [[ $funcstack[1] == _flotilla ]]; then _flotilla; else compdef _flotilla flotilla; fi\n";

static const char fish_script[] =
    "# Completion of flotilla for fish.\n"
    "function __flotilla_complete\n"
    "    set -l words (commandline -opc)\n"
    "    set -l partial (commandline -ct)\n"
    "    set -l found ($words[1] completion candidates -- $words[2..] \"$partial\")\n"
    "    switch \"$found[1]\"\n"
    "        case :files\n"
    "            __fish_complete_path \"$partial\"\n"
    "        case :directories\n"
    "            __fish_complete_directories \"$partial\"\n"
    "        case '*'\n"
    "            string join \\n -- $found\n"
    "    end\n"
    "end\n"
    "complete --command flotilla --no-files --arguments '(__flotilla_complete)'\n";

static int print_script(const char *script) {
    if (fputs(script, stdout) >= 0 && fflush(stdout) == 0) return CMD_OK;
    common_complain_text("completion", "cannot write to standard output: %m");
    return CMD_FAILED;
}

static int run_bash(const struct command_args *args) {
    return print_script(bash_script);
}

static int run_zsh(const struct command_args *args) {
    return print_script(zsh_script);
}

static int run_fish(const struct command_args *args) {
    return print_script(fish_script);
}

static void print_candidate(void *ctx, const char *word, const char *help) {
    printf("%s\t%s\n", word, help);
}

static int run_candidates(const struct command_args *args) {
    if (args->count < 2 || strcmp(args->words[0], "--") != 0) {
        common_complain_text("completion candidates",
                             "usage: flotilla completion candidates -- [WORD...] PARTIAL_WORD");
        return CMD_USAGE;
    }
    const struct complete_request request = {.root = args->root,
                                             .words = args->words + 1,
                                             .word_count = args->count - 2,
                                             .partial = args->words[args->count - 1],
                                             .offer = print_candidate};
    enum complete_kind kind = complete(&request);
    if (kind == COMPLETE_FILES) puts(":files");
    if (kind == COMPLETE_DIRECTORIES) puts(":directories");
    return CMD_OK;
}

static const struct command command_bash = {
    .name = "bash", .help = "for ~/.bashrc: source <(flotilla completion bash)", .run = run_bash};
static const struct command command_zsh = {
    .name = "zsh",
    .help = "for ~/.zshrc, after compinit: source <(flotilla completion zsh)",
    .run = run_zsh};
static const struct command command_fish = {
    .name = "fish", .help = "for config.fish: flotilla completion fish | source", .run = run_fish};
static const struct command command_candidates = {
    .name = "candidates",
    .help = "list completions; the scripts call this at each Tab",
    .run = run_candidates};

static const struct command *const completion_parts[] = {&command_bash, &command_zsh, &command_fish,
                                                         NULL};
static const struct command *const completion_hidden[] = {&command_candidates, NULL};

const struct command command_completion = {
    .name = "completion",
    .help = "print a completion script for bash, zsh or fish",
    .parts = completion_parts,
    .hidden = completion_hidden,
    .interruptible = true,
};
