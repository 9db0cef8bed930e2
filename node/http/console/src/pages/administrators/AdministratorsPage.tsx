import { Page } from "@/ui";

export default function AdministratorsPage() {
  return <Page title="Administrators" />;
}
