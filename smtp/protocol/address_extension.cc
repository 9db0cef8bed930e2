#include "smtp/protocol/address_extension.h"

namespace holdfast::smtp {

std::string_view WithoutExtension(std::string_view local_part, std::string_view delimiters) {
  if (local_part == "postmaster" || local_part == "mailer-daemon") return local_part;
  const bool is_list_role = local_part.starts_with("owner-") || local_part.ends_with("-request");
  if (is_list_role && delimiters.contains('-')) return local_part;
  const size_t delimiter = local_part.find_first_of(delimiters);
  return delimiter == 0 ? local_part : local_part.substr(0, delimiter);
}

}  // namespace holdfast::smtp
