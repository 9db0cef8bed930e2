// Fields whose options come from the cluster.
import { Admin } from "@proto/admin_pb";
import { Users } from "@proto/users_pb";
import { useRead } from "@/api";
import { optionsOf, type TextSpec } from "@/ui";

const usePolicy = () => useRead(Admin.method.policyShow, {}, { every: false }).data?.summary;

export const USER: TextSpec = {
  label: "User",
  placeholder: "None",
  useOptions() {
    const { data } = useRead(Users.method.userList, {}, { every: false });
    return optionsOf(data?.users.map(({ name }) => name));
  },
};

export const STREAM: TextSpec = {
  label: "Stream",
  placeholder: "None",
  useOptions: () => optionsOf(usePolicy()?.streams),
};

export const PROFILE: TextSpec = {
  label: "Profile",
  initial: "backup",
  useOptions: () => optionsOf(usePolicy()?.domainProfiles),
};
