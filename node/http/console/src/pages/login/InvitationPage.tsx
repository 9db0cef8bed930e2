export default function InvitationPage(_: { token: string }) {
  return <h1>Invitation</h1>;
}
