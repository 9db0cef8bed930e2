import { Hosted } from "@proto/hosted_pb";
import { Plus } from "lucide-react";
import { useState } from "react";
import { change, FieldError } from "@/api";
import { holdfast, plural } from "@/lib";
import { Button, FormDialog, openDialog, REASON } from "@/ui";
import { addressesIn } from "./addresses";
import { problemText } from "./lists";

const { recipientsAdd, recipientsRemove } = Hosted.method;

interface Props {
  domain: string;
  verb: "Add" | "Remove";
  address?: string;
}

const methodOf = ({ verb }: Props) => (verb === "Add" ? recipientsAdd : recipientsRemove);

function EditDialog(props: Props) {
  const { domain, verb, address } = props;
  const [risky, setRisky] = useState<string>();
  return (
    <FormDialog
      title={`${verb} addresses`}
      submit={verb}
      danger={verb === "Remove"}
      fields={{
        addresses: {
          label: "Addresses",
          type: "textarea",
          required: true,
          initial: address,
          hint: "One a line, or separated by commas; at most 1,000. The domain can be left out.",
        },
        force: {
          type: "checkbox",
          label: "This is intended",
          when: ({ addresses }) => addresses === risky,
        },
        reason: REASON,
      }}
      command={({ addresses, ...options }) =>
        holdfast(`recipients ${verb.toLowerCase()}`, addressesIn(addresses, domain), options)
      }
      run={async ({ addresses, ...options }) => {
        const { problems, added, removed, confirmationsEnded } = await change(methodOf(props), {
          addresses: addressesIn(addresses, domain),
          ...options,
        });
        if (problems.some(({ needsForce }) => needsForce)) setRisky(addresses);
        if (problems.length > 0)
          throw new FieldError("addresses", problems.map(problemText).join("\n"));
        const ended = confirmationsEnded
          ? ` Ended ${plural(confirmationsEnded, "confirmation")} by the primary.`
          : "";
        return `${verb === "Add" ? "Added" : "Removed"} ${plural(added + removed, "address", "addresses")}.${ended}`;
      }}
    />
  );
}

export function EditList(props: Props) {
  const { verb, address } = props;
  return (
    <Button
      icon={verb === "Add" ? Plus : undefined}
      method={methodOf(props)}
      onClick={() => openDialog(<EditDialog {...props} />)}
    >
      {address ? verb : `${verb} addresses`}
    </Button>
  );
}
