#include "ops/cli/commands/ssh_options.h"

namespace holdfast::cli {

void AddSshOptions(CLI::App* command, SshOptions* options, CLI::Option* needed) {
  for (CLI::Option* const option :
       {command->add_option("--ssh-user", options->user,
                            "user for ssh: root, or one with sudo without a password"),
        command->add_option("--ssh-command", options->command,
                            "ssh with further options, such as 'ssh -i KEY -p 2222'")}) {
    if (needed != nullptr) option->needs(needed);
  }
}

}  // namespace holdfast::cli
