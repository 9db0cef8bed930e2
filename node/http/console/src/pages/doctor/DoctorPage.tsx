import { Page } from "@/ui";

export default function DoctorPage() {
  return <Page title="Doctor" />;
}
